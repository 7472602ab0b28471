package routecheck

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

const basic = "Basic YW5uOnNlY3JldA=="

type request struct{ method, path, authorization, form string }

// send serves a request in whose path NAME stands for the repository of a check.
func (q request) send(n *Node, id ID) (w *httptest.ResponseRecorder, served bool) {
	repository, _, _ := strings.Cut(id.Image("team"), ":")
	r := httptest.NewRequest(q.method, strings.ReplaceAll(q.path, "NAME", repository), strings.NewReader(q.form))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Authorization", q.authorization)
	w = httptest.NewRecorder()
	return w, n.Serve(w, r)
}

func TestNodeSaysWhatHasArrived(t *testing.T) {
	manifest := request{method: http.MethodHead, path: "/v2/NAME/manifests/check"}
	withToken := request{method: http.MethodGet, path: manifest.path, authorization: "Bearer " + token}
	for name, row := range map[string]struct {
		requests []request
		want     Arrival
	}{
		"nothing":             {},
		"only a token":        {[]request{{"GET", "/v2/token?scope=repository:NAME:pull", "", ""}}, Arrival{}},
		"no login":            {[]request{manifest, {"GET", "/v2/NAME/token", "", ""}, withToken}, Arrival{Request: true}},
		"podman's empty one":  {[]request{{"GET", "/v2/token?scope=repository:NAME:pull", "Basic Og==", ""}, withToken}, Arrival{Request: true}},
		"an identity token":   {[]request{manifest, {"POST", "/v2/NAME/token", "", "refresh_token=x"}}, Arrival{Request: true}},
		"a pull secret":       {[]request{manifest, {"POST", "/v2/NAME/token", "", "username=a&password=b"}}, Arrival{Request: true, Login: true}},
		"another node's seal": {[]request{{"HEAD", manifest.path, "sealed", ""}}, Arrival{Request: true}},
		"a header":            {[]request{{"HEAD", manifest.path, basic, ""}}, Arrival{Request: true, Login: true}},
		"a login after pings": {[]request{{"GET", "/service/token?scope=repository%3ANAME%3Apull", basic, ""}, withToken}, Arrival{Request: true, Login: true}},
	} {
		t.Run(name, func(t *testing.T) {
			n, id := NewNode(), NewID()
			n.Unseal = func(header string) string { return strings.TrimPrefix(header, "sealed") }
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { n.Serve(w, r) }))
			defer server.Close()
			request{"HEAD", manifest.path, basic, ""}.send(n, NewID()) // another check
			for _, q := range row.requests {
				if _, served := q.send(n, id); !served {
					t.Errorf("%+v goes on to the mirror", q)
				}
			}
			if got, err := id.Ask(t.Context(), server.Listener.Addr().String()); got != row.want || err != nil {
				t.Errorf("got %+v, %v, want %+v", got, err, row.want)
			}
		})
	}
}

func TestOrdinaryRequestsAreLeftAlone(t *testing.T) {
	for _, path := range []string{
		"/v2/", "/v2/meshd/meshd/manifests/v1", "/v2/team/meshd-check-tool/manifests/check", "/v2/NAME/more/manifests/v1",
		"/v2/token?scope=repository:meshd/meshd-check-tool:pull", "/v2/_meshd/token", "/NAME/manifests/v1",
	} {
		if _, served := (request{method: http.MethodGet, path: path}).send(NewNode(), NewID()); served {
			t.Errorf("%s counts as a check", path)
		}
	}
}

func TestNoClientCanStoreTheImage(t *testing.T) {
	w, _ := request{"GET", "/v2/NAME/manifests/check", basic, ""}.send(NewNode(), NewID())
	if w.Code != http.StatusOK || !json.Valid(w.Body.Bytes()) || json.Unmarshal(w.Body.Bytes(), new(v1.Index)) == nil {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
}

func TestCheckRunsWhileSomebodyAsksAboutIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, id := NewNode(), NewID()
		request{method: http.MethodGet, path: resultPath + string(id)}.send(n, id)
		before := n.IsRunning()
		time.Sleep(runningTime)
		if !before || n.IsRunning() {
			t.Errorf("it runs at first: %t, and later: %t", before, n.IsRunning())
		}
	})
}
