package mirror

import (
	"cmp"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// A challenge ends a build at the mirror if its docker command cannot fetch our token.
func TestLimitedBuildIsChallengedOnlyIfALoginMayHelp(t *testing.T) {
	const beforeLogin, afterLogin = true, false
	for name, c := range map[string]struct {
		agent       string
		reference   string // "" is the digest
		limit       bool
		mirrorLogin bool
		want        int
	}{
		"tag, limit before any login":    {buildKitAgent, "latest", beforeLogin, false, 200},
		"tag, limit on anonymous tokens": {buildKitAgent, "latest", afterLogin, false, 401},
		"tag, login for the mirror":      {buildKitAgent, "latest", beforeLogin, true, 401},
		"tag that the node lacks":        {buildKitAgent, "unknown", beforeLogin, false, 401},
		"digest":                         {buildKitAgent, "", afterLogin, true, 200},
		"containerd":                     {"containerd/2.1", "latest", beforeLogin, false, 401},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 10)
				wantStatus(t, w.do("GET", latestByName), 200)
				if c.mirrorLogin {
					wantStatus(t, w.do("GET", tokenPath, "Authorization", basic("me:paid")), 200)
				}
				time.Sleep(time.Hour)
				limitManifests(w, c.limit)
				target := "/v2/team/app/manifests/" + cmp.Or(c.reference, img.manifest.String()) + "?ns=h.example"
				wantStatus(t, w.do("HEAD", target, "User-Agent", c.agent), c.want)
			})
		})
	}
}

func TestLimitedBuildsShareOneCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		w.addImage(w.origin.repo("h.example", "team/app"), "latest", 10)
		wantStatus(t, w.do("GET", latestByName), 200)
		time.Sleep(time.Hour)
		var checks atomic.Int64
		w.origin.Intercept(origintest.Manifests, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
			if r.UserAgent() == buildKitAgent {
				checks.Add(1)
			}
			w.Header().Set("Retry-After", "120")
			w.WriteHeader(http.StatusTooManyRequests)
		})
		for range 2 {
			for range 5 {
				wantStatus(t, w.do("HEAD", latestByName, "User-Agent", buildKitAgent), 200)
			}
			if got := checks.Swap(0); got != 1 {
				t.Errorf("five builds have caused %d checks, want 1", got)
			}
			time.Sleep(limitCheckTTL)
		}
	})
}

// limitManifests makes the registry respond to requests for manifests with a 429. Unless
// beforeLogin is set, it first challenges a request without a token.
func limitManifests(w *world, beforeLogin bool) {
	w.origin.Intercept(origintest.Others, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		_, _ = w.Write([]byte(`{"token":"anonymous"}`))
	})
	w.origin.Intercept(origintest.Manifests, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		if beforeLogin || r.Header.Get("Authorization") != "" {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		w.Header().Set("Www-Authenticate", `Bearer realm="https://h.example/token"`)
		w.WriteHeader(http.StatusUnauthorized)
	})
}
