package mirror

import (
	"net/http"
	"path"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/origin/origintest"
)

func TestLoginHeaderIsForItsRegistry(t *testing.T) {
	w, login := newWorld(t, Config{}), basic("robot:secret")
	for _, registry := range []string{"h.example", "other.example", "docker.io"} {
		repo := w.origin.repo(registry, "team/app")
		w.addImage(repo, "latest", 10)
		repo.login(login)
		wantStatus(t, w.do("HEAD", "/v2/team/app/manifests/latest?ns="+registry, "User-Agent", buildKitAgent, "Authorization", login), 200)
	}
}

func TestOutdatedLoginHeaderIsHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, old := newWorld(t, Config{}), basic("robot:old")
		defer w.Close()
		w.addImage(w.origin.repo("h.example", "team/app"), "latest", 10)
		var sent atomic.Int64
		w.origin.Intercept(origintest.Manifests, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if r.Header.Get("Authorization") == old {
				sent.Add(1)
			} else if path.Base(r.URL.Path) == "latest" {
				next.ServeHTTP(w, r)
				return
			}
			w.Header().Set("Www-Authenticate", `Basic realm="registry"`)
			w.WriteHeader(http.StatusUnauthorized)
		})
		for _, want := range []int64{maxHeaderRefusals, 1, 0, 1} {
			wantStatus(t, w.do("HEAD", latestByName, "User-Agent", dockerAgent, "Authorization", old), 200)
			for i := range 10 {
				private := "/v2/private/app" + itoa(i) + "/manifests/v1?ns=h.example"
				wantStatus(t, w.do("HEAD", private, "User-Agent", dockerAgent, "Authorization", old), 401)
			}
			got := sent.Swap(0)
			if got != 2*want { // a refused HEAD is repeated as a GET
				t.Errorf("the password was sent %d times, want %d", got, 2*want)
			}
			time.Sleep(firstHeaderPause)
		}
	})
}

func TestHeaderIsNotPausedWhereItWorks(t *testing.T) {
	h := newHeaderPauses()
	in := func(repository string) caller {
		return caller{Ref: oci.Ref{Registry: "h.example", Repository: repository}, Auth: basic("robot:secret")}
	}
	h.note(in("own"), nil)
	for i := range maxHeaderRefusals {
		h.note(in("foreign"+itoa(i)), oci.ErrBadCredentials)
	}
	if h.isPaused(in("own")) {
		t.Error("paused by the refusals of other repositories")
	}
	h.note(in("own"), oci.ErrBadCredentials)
	if !h.isPaused(in("own")) {
		t.Error("not paused after its own refusal")
	}
}
