package mirror

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

const runtimeAgent = "containerd/v2.1.0"

// newHidingWorld has a registry that gives everybody a token, and sends a 404 to all but the login.
// answered counts the requests for manifests that have a token.
func newHidingWorld(t *testing.T, login string) (w *world, img image, answered *int) {
	w, answered = newWorld(t, Config{}), new(int)
	img = w.addImage(w.origin.repo("h.example", "team/app"), "latest", 10)
	w.origin.Intercept(origintest.Others, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		fmt.Fprintf(w, `{"token":"%t"}`, r.Header.Get("Authorization") == login)
	})
	hide := func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		if !ok {
			w.Header().Set("Www-Authenticate", `Bearer realm="https://h.example/v2/token",service="h"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if strings.Contains(r.URL.Path, "/manifests/") {
			*answered++
		}
		if token != "true" {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		next.ServeHTTP(w, r)
	}
	w.origin.Intercept(origintest.Manifests, hide)
	w.origin.Intercept(origintest.Blobs, hide)
	return w, img, answered
}

// pullStep sends a request without credentials, and repeats it with a token after a 401.
func (w *world) pullStep(t *testing.T, method, path, login string) (status int) {
	t.Helper()
	target := "/v2/team/app/" + path + "?ns=h.example"
	if rec := w.do(method, target, "User-Agent", runtimeAgent); rec.Code != http.StatusUnauthorized {
		return rec.Code
	}
	rec := w.do("GET", tokenPath+"?ns=h.example&scope=repository:team/app:pull", "Authorization", login)
	var got struct{ Token string }
	if err := json.Unmarshal(rec.Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	return w.do(method, target, "User-Agent", runtimeAgent, "Authorization", "Bearer "+got.Token).Code
}

func TestPullSecretOpensAHiddenImage(t *testing.T) {
	login := basic("me:secret")
	w, img, _ := newHidingWorld(t, login)
	for _, step := range [][2]string{
		{"HEAD", "manifests/latest"}, {"GET", "manifests/" + img.manifest.String()}, {"GET", "blobs/" + img.layer.String()},
	} {
		for _, c := range []struct {
			login string
			want  int
		}{{login, 200}, {"", 404}} {
			if got := w.pullStep(t, step[0], step[1], c.login); got != c.want {
				t.Errorf("%v with %q: %d, want %d", step, c.login, got, c.want)
			}
		}
	}
}

func TestMissingImageIsAskedForOnceWithEachToken(t *testing.T) {
	login := basic("me:secret")
	for auth, want := range map[string]int{"": 1, login: 2} {
		w, _, answered := newHidingWorld(t, login)
		for pull := 1; pull <= 2; pull++ { // the second one must not get the 404 of the first
			if got := w.pullStep(t, "HEAD", "manifests/typo", auth); got != 404 || *answered != pull*want {
				t.Errorf("pull %d with %q: %d after %d requests", pull, auth, got, *answered)
			}
		}
	}
}

func TestOnlyClientsWithAnUnsentLoginAreChallengedForA404(t *testing.T) {
	w, _, _ := newHidingWorld(t, basic("me:secret"))
	for name, c := range map[string]struct {
		agent, target string
		want          int
	}{
		"containerd":     {runtimeAgent, latestByName, 401},
		"docker by path": {dockerAgent, appPath + "manifests/latest", 401},
		"docker":         {dockerAgent, latestByName, 404},
		"buildkit":       {buildKitAgent, latestByName, 404},
		"curl":           {"curl/8", latestByName, 404},
	} {
		if got := w.do("HEAD", c.target, "User-Agent", c.agent).Code; got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
	open := newWorld(t, Config{}) // a registry without tokens never gets containerd's login
	wantStatus(t, open.do("HEAD", latestByName, "User-Agent", runtimeAgent), 404)
}
