package hub

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"testing"

	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// What the mesh does not serve reaches the client as the hub has sent it.
func TestOtherAnswersPassUnchanged(t *testing.T) {
	for _, row := range []struct {
		name, method, path string
		status             int
	}{
		{"token for an upload", "GET", "/api/models/org/m/xet-write-token/main", 200},
		{"token for a download", "GET", "/api/models/org/m/xet-read-token/main", 200},
		{"file of a bucket", "HEAD", "/buckets/org/b/resolve/dir/x", 200},
		{"list of a bucket", "GET", "/api/buckets/org/b/tree", 200},
		{"commit that fails", "POST", "/api/models/org/m/commit/main", 500},
		{"too many searches", "GET", "/api/models?search=a", 429},
		{"git without a login", "GET", "/org/m/info/refs", 401},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := newSite(t, mirror.Config{})
			const text = `[{"type":"file","xetHash":"abc"}]`
			sent := http.Header{
				"X-Xet-Cas-Url": {"https://cas.example"}, "X-Xet-Access-Token": {"short-lived"}, "X-Xet-Hash": {"abc"},
				"Link":             {"<" + s.URL + `/api/token?a=1,2>; rel="xet-auth"`, `<https://cas.example/x>; rel="other"`},
				"Www-Authenticate": {`Basic realm="git"`}, "X-Error-Code": nil, "Location": nil,
			}
			s.Front = func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
				for name, values := range sent {
					w.Header()[name] = values
				}
				w.WriteHeader(row.status)
				_, _ = io.WriteString(w, text)
			}
			resp, body := s.do(row.method, row.path, "", "User-Agent", "hf_hub/0.36.0")
			if resp.StatusCode != row.status || body != text && row.method != http.MethodHead {
				t.Errorf("%d %s", resp.StatusCode, body)
			}
			for name, want := range sent {
				if got := resp.Header[name]; !slices.Equal(got, want) {
					t.Errorf("%s is %q, want %q", name, got, want)
				}
			}
		})
	}
}

// If the mesh does not deliver a file, the client gets the hub's headers, and no others.
func TestUndeliveredFileKeepsOfferOfXet(t *testing.T) {
	s := newSite(t, mirror.Config{})
	s.files.fails = errors.New("no room")
	s.Add("models/org/m", hubtest.Repository{})
	commit := s.Commit("models/org/m", "main", map[string][]byte{"x": large})
	resp, _ := s.do(http.MethodHead, "/org/m/resolve/"+commit+"/x", "")
	if h := resp.Header; h.Get("X-Xet-Hash") == "" || h.Get("Link") == "" || len(h["X-Linked-Size"]) != 1 {
		t.Errorf("%d %v", resp.StatusCode, h)
	}
}
