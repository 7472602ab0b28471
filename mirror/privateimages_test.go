package mirror

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// pulls reports whether some credentials get a manifest and the layer of its image.
func (w *world) pulls(auth, reference string, img image) bool {
	return w.do("GET", appPath+"manifests/"+reference, "Authorization", auth).Code == 200 &&
		w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", auth).Code == 200
}

func TestManyPrivateManifestsServeInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, first := newPrivateWorld(t, Config{})
		for i := range 200 {
			tag := fmt.Sprint("v", i)
			w.addImage(w.origin.repo("h.example", "team/app"), tag, 10+i)
			wantStatus(t, w.do("GET", appPath+"manifests/"+tag, "Authorization", good), 200)
		}
		w.origin.down = errNoRoute
		if !w.pulls(good, "latest", first) {
			t.Error("the first image is lost")
		}
	})
}

// The registry ignores a wrong password, so any password gets a public tag.
func TestPublicTagOpensNoPrivateImage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, private := newPrivateWorld(t, Config{})
		repo := w.origin.repo("h.example", "team/app")
		open := w.addImage(repo, "open", 2000)
		time.Sleep(time.Minute)
		wantStatus(t, w.do("HEAD", appPath+"manifests/open"), 401)
		repo.login("")
		if !w.pulls(basic("made:up"), "open", open) {
			t.Fatal("the public tag is refused")
		}
		synctest.Wait()
		w.origin.down = errNoRoute
		if w.pulls(basic("made:up"), "latest", private) {
			t.Error("a made-up password has got the private image")
		}
	})
}

func TestLoginFromWhichAllIsHiddenGetsNoLaterImage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := newPrivateWorld(t, Config{})
		w.origin.Intercept(origintest.Manifests, origintest.Status(404))
		wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", good), 404)
		w.origin.Intercept(origintest.Manifests, nil)
		repo := w.origin.repo("h.example", "team/app")
		repo.login("Bearer next")
		later := w.addImage(repo, "v2", 2000)
		pulled := w.pulls("Bearer next", "v2", later)
		synctest.Wait()
		w.origin.down = errNoRoute
		if !pulled || w.pulls(good, "v2", later) {
			t.Error("not exactly the new password gets v2")
		}
	})
}
