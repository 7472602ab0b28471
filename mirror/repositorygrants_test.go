package mirror

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/mirror/grants"
	"github.com/meshd-project/meshd/mirror/grants/grantstest"
	"github.com/meshd-project/meshd/seed/origin/origintest"
)

// pulls reports whether some credentials get a manifest and the layer of its image.
func (w *world) pulls(auth, reference string, img image) bool {
	return w.do("GET", appPath+"manifests/"+reference, "Authorization", auth).Code == 200 &&
		w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", auth).Code == 200
}

// One password has pulled v1, and another v2. May the second have v1 in an outage?
func TestNewPasswordGetsOtherImagesOfItsRepository(t *testing.T) {
	next := basic("me:next")
	for name, c := range map[string]struct {
		refusedTo string // v1, before v2 is pulled
		status    int
		public    bool // while v2 is pulled
		between   time.Duration
		after     time.Duration
		want      bool
	}{
		"at once":                         {want: true},
		"v1 is some days old":             {between: 72 * time.Hour, want: true},
		"the old password was revoked":    {refusedTo: good, status: 401, want: true},
		"v1 is older than a week":         {between: 200 * time.Hour},
		"v2 is older than a day":          {after: 25 * time.Hour},
		"the registry took any password":  {public: true},
		"v1 is deleted":                   {refusedTo: good, status: 404},
		"v1 is blocked":                   {refusedTo: good, status: 412},
		"the new password has got a 401":  {refusedTo: next, status: 401},
		"the new password has got a 403":  {refusedTo: next, status: 403},
		"the registry has hidden v1 once": {refusedTo: next, status: 404},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, first := newPrivateWorld(t, Config{})
				repo := w.origin.repo("h.example", "team/app")
				second := w.addImage(repo, "v2", 2000)
				if c.status != 0 {
					repo.login(c.refusedTo)
					w.origin.Intercept(origintest.Manifests, func(w http.ResponseWriter, r *http.Request, registry http.Handler) {
						if strings.HasSuffix(r.URL.Path, "/v2") {
							registry.ServeHTTP(w, r)
						} else {
							w.WriteHeader(c.status)
						}
					})
					wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", c.refusedTo), c.status)
				}
				time.Sleep(2*time.Minute + c.between)
				repo.login(map[bool]string{false: next}[c.public])
				if !w.pulls(next, "v2", second) {
					t.Fatal("the new password does not get v2")
				}
				time.Sleep(2*time.Minute + c.after)
				w.origin.down = errNoRoute
				for _, reference := range []string{"latest", first.manifest.String()} {
					if w.pulls(next, reference, first) != c.want || w.pulls(bad, reference, first) {
						t.Errorf("%s: want %t for the new password, and false for a wrong one", reference, c.want)
					}
				}
			})
		})
	}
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

// After a restart, the hash of a password may queue behind many others.
func TestSavedRefusalCountsWhileItsHashIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hashTime = 10 * time.Second
		lateHash := func(secret, salt []byte) grants.Hash {
			time.Sleep(hashTime)
			return grantstest.QuickHash(secret, salt)
		}
		next := basic("me:next")
		w, refused := newPrivateWorld(t, Config{Grants: grants.Config{Storage: new(grantstest.Disk), SlowHash: lateHash}})
		repo := w.origin.repo("h.example", "team/app")
		other := w.addImage(repo, "v2", 2000)
		allowed := w.addImage(repo, "v3", 3000)
		wantStatus(t, w.do("GET", appPath+"manifests/v2", "Authorization", good), 200)
		wantStatus(t, w.do("GET", appPath+"blobs/"+other.layer.String(), "Authorization", good), 200)
		w.mesh.blobs[other.layer].onDisk = true
		wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", next), 401)
		time.Sleep(3 * hashTime)

		w.forgetAnswers()
		repo.login(next)
		if !w.pulls(next, "v3", allowed) {
			t.Fatal("the new password does not get v3")
		}
		w.origin.down = errNoRoute
		if w.pulls(next, refused.manifest.String(), refused) {
			t.Error("the password has got the image that it was refused")
		}
		wantStatus(t, w.do("GET", appPath+"manifests/"+other.manifest.String(), "Authorization", next), 200)
		wantStatus(t, w.do("GET", appPath+"blobs/"+other.layer.String(), "Authorization", next), 200)
	})
}

func TestRefusedIndexIsWithheldWithItsImages(t *testing.T) {
	for _, status := range []int{401, 403, 404, 412} {
		for _, when := range []string{"before", "after"} {
			t.Run(fmt.Sprint(status, " ", when, " another login pulls it"), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { checkRefusedIndex(t, status, when == "before") })
			})
		}
	}
}

func checkRefusedIndex(t *testing.T, status int, refusedFirst bool) {
	w, other := newPrivateWorld(t, Config{})
	repo := w.origin.repo("h.example", "team/app")
	platform := w.addImage(repo, "", 2000)
	own := w.addImage(repo, "own", 3000)
	repo.put("multi", v1.MediaTypeImageIndex, fmt.Appendf(nil, `{"schemaVersion":2,"manifests":[{"mediaType":%q,"digest":%q,"size":%d}]}`,
		v1.MediaTypeImageManifest, platform.manifest, len(platform.data)))
	get := func(auth, reference string, want int) {
		t.Helper()
		wantStatus(t, w.do("GET", appPath+"manifests/"+reference, "Authorization", auth), want)
		time.Sleep(time.Minute)
	}
	next := basic("me:next")
	refuse := func() {
		repo.login(next)
		w.origin.Intercept(origintest.Manifests, origintest.Status(status))
		get(next, "multi", status)
		w.origin.Intercept(origintest.Manifests, nil)
		repo.login(good)
	}
	if refusedFirst {
		refuse()
	}
	get(good, "multi", 200)
	get(good, platform.manifest.String(), 200)
	if !refusedFirst {
		refuse()
	}
	repo.login(next)
	if !w.pulls(next, "own", own) {
		t.Fatal("the new password does not get its own image")
	}
	w.origin.down = errNoRoute
	get(next, other.manifest.String(), 200)
	get(next, platform.manifest.String(), 502)
}
