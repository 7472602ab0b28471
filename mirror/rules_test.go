package mirror

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// The tests in this file are examples of the rules in docs/dev/access.md.

// addIndex gives a tag an index with one platform, and returns the digest of the index.
func addIndex(repo repository, tag string, platform image) digest.Digest {
	entry := v1.Descriptor{MediaType: v1.MediaTypeImageManifest, Digest: platform.manifest, Size: int64(len(platform.data))}
	index, _ := json.Marshal(v1.Index{MediaType: v1.MediaTypeImageIndex, Manifests: []v1.Descriptor{entry}})
	return repo.put(tag, v1.MediaTypeImageIndex, index)
}

// refuse makes the registry respond with a status to some credentials, for the paths that contain a text.
func (w *world) refuse(kind origintest.Kind, auth, text string, status int) {
	w.origin.Intercept(kind, func(rw http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Header.Get("Authorization") == auth && strings.Contains(r.URL.Path, text) {
			rw.WriteHeader(status)
			return
		}
		next.ServeHTTP(rw, r)
	})
}

// resolves returns the digest that a client gets for a tag or digest, or "" for an error.
func (w *world) resolves(auth, reference string) digest.Digest {
	return digest.Digest(w.do("GET", appPath+"manifests/"+reference, "Authorization", auth).Header().Get("Docker-Content-Digest"))
}

func TestOldImageServesOnlyIfTheRegistryIsDown(t *testing.T) {
	const theNewImage, theOldImage, anError = "the new image", "the old image", "an error"
	slow := func(d time.Duration) func(*world) {
		return func(w *world) { w.origin.until = time.Now().Add(d) }
	}
	failing := func(d time.Duration) func(*world) {
		return func(w *world) {
			end := time.Now().Add(d)
			w.origin.Intercept(origintest.Manifests, func(rw http.ResponseWriter, r *http.Request, next http.Handler) {
				if time.Now().Before(end) {
					rw.WriteHeader(http.StatusServiceUnavailable)
					return
				}
				next.ServeHTTP(rw, r)
			})
		}
	}
	down := func(err error) func(*world) { return func(w *world) { w.origin.down = err } }
	limit := func(seconds string) func(*world) {
		return down(&fakeError{status: http.StatusTooManyRequests, header: http.Header{"Retry-After": {seconds}}})
	}
	for name, row := range map[string]struct {
		fault func(*world)
		want  string
	}{
		"the tag takes 10 s":     {slow(10 * time.Second), theNewImage},
		"the tag takes 26 s":     {slow(26 * time.Second), theNewImage},
		"the tag takes 28 s":     {slow(28 * time.Second), theOldImage},
		"errors for 2.9 s":       {failing(2900 * time.Millisecond), theNewImage},
		"errors for a minute":    {failing(time.Minute), theOldImage},
		"no connection":          {down(errNoRoute), theOldImage},
		"/v2/ is silent too":     {func(w *world) { w.origin.silent = true }, theOldImage},
		"an unknown CA":          {down(&tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}), anError},
		"a 429 that asks 12 s":   {limit("12"), anError},
		"a 429 that asks 60 s":   {limit("60"), anError},
		"a 429 that asks 61 s":   {limit("61"), theOldImage},
		"a 429 without any time": {limit(""), theOldImage},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				repo := w.origin.repo("h.example", "team/app")
				old := w.addImage(repo, "latest", 1000)
				w.resolves("", "latest")
				moved := w.addImage(repo, "latest", 2000)
				row.fault(w)
				outcomes := map[digest.Digest]string{moved.manifest: theNewImage, old.manifest: theOldImage, "": anError}
				if got := outcomes[w.resolves("", "latest")]; got != row.want {
					t.Errorf("the client gets %s, want %s", got, row.want)
				}
			})
		})
	}
}

func TestLongLimitStaysAnOutageUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
		w.resolves("", "latest")
		w.origin.down = &fakeError{status: http.StatusTooManyRequests, header: http.Header{"Retry-After": {"120"}}}
		for began := time.Now(); time.Since(began) < 3*time.Minute; time.Sleep(20 * time.Second) {
			if w.resolves("", "latest") != img.manifest {
				t.Errorf("the pull fails after %v", time.Since(began))
			}
		}
	})
}

func TestPullAfterAPushSharesNoOlderLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		w.addImage(repo, "latest", 1000)
		w.origin.Intercept(origintest.Manifests, func(rw http.ResponseWriter, r *http.Request, next http.Handler) {
			next.ServeHTTP(rw, r)
			time.Sleep(2 * time.Second)
		})
		go w.resolves("", "latest")
		time.Sleep(time.Second)
		if pushed := w.addImage(repo, "latest", 2000); w.resolves("", "latest") != pushed.manifest {
			t.Error("the second client gets the old image")
		}
	})
}

func TestIndexDoesNotCoverItsPlatform(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		platform := w.addImage(repo, "", 1000)
		index := addIndex(repo, "latest", platform)
		if err := w.docs.Put(appRef, platform.manifest, v1.MediaTypeImageManifest, platform.data, false); err != nil {
			t.Fatal(err)
		}
		for _, down := range []error{errNoRoute, nil} {
			w.origin.down = nil
			time.Sleep(time.Minute)
			w.refuse(origintest.Manifests, "", platform.manifest.String(), http.StatusPreconditionFailed)
			if w.resolves("", "latest") != index {
				t.Fatal("the index is refused")
			}
			w.origin.down = down
			if w.resolves("", platform.manifest.String()) != "" {
				t.Errorf("the platform is served without a 200 of its own (registry: %v)", down)
			}
		}
	})
}

func TestLoginGetsOnlyItsOwnImagesInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, first := newPrivateWorld(t, Config{})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		next := basic("me:next")
		repo.login(next)
		later := w.addImage(repo, "v2", 2000)
		w.resolves(next, "v2")
		w.origin.down = errNoRoute
		if w.resolves(good, "v2") != "" || w.resolves(good, later.manifest.String()) != "" || w.resolves(next, "latest") != "" {
			t.Error("a login gets the image of another")
		}
		if w.resolves(good, "latest") != first.manifest || w.resolves(next, "v2") != later.manifest {
			t.Error("a login has lost its own image")
		}
	})
}

func TestHowFarARefusalReaches(t *testing.T) {
	const one, two = "Bearer one", "Bearer two"
	for status, works := range map[int]struct{ ownOtherImage, sameImageForOthers bool }{
		http.StatusUnauthorized:       {sameImageForOthers: true},
		http.StatusForbidden:          {},
		http.StatusNotFound:           {ownOtherImage: true},
		http.StatusPreconditionFailed: {ownOtherImage: true},
	} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				repo := w.origin.repo("h.example", "team/app")
				w.addImage(repo, "refused", 1000)
				w.addImage(repo, "other", 2000)
				for _, login := range []string{one, two} {
					repo.login(login)
					w.resolves(login, "refused")
					w.resolves(login, "other")
				}
				repo.login(one)
				w.refuse(origintest.Manifests, one, "refused", status)
				w.resolves(one, "refused")
				w.origin.down = errNoRoute
				for _, c := range []struct {
					login, tag string
					want       bool
				}{{one, "refused", false}, {one, "other", works.ownOtherImage}, {two, "refused", works.sameImageForOthers}, {two, "other", true}} {
					if got := w.resolves(c.login, c.tag) != ""; got != c.want {
						t.Errorf("%s gets %s: %t, want %t", c.login, c.tag, got, c.want)
					}
				}
			})
		})
	}
}

func TestLoginThatMayReadOnlyManifestsGetsNoBlob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, img := newPrivateWorld(t, Config{})
		defer w.Close()
		scanner := basic("scanner:secret")
		w.origin.repo("h.example", "team/app").login(scanner)
		w.refuse(origintest.Blobs, scanner, "", http.StatusForbidden)
		for _, down := range []error{nil, errNoRoute} {
			time.Sleep(time.Minute)
			w.resolves(scanner, "latest")
			w.origin.down = down
			if got := w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", scanner); got.Code == http.StatusOK {
				t.Errorf("the layer is served (registry: %v)", down)
			}
		}
	})
}

func TestAnswerOfATrustedNodeIsNotStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := withPeers(t, Config{})
		defer w.Close()
		img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
		p.held[img.manifest] = img.data
		p.tags["h.example/team/app:latest"] = toldTag{Digest: img.manifest, At: time.Now()}
		w.origin.down = errNoRoute
		if !w.pulls("", "latest", img) {
			t.Fatal("the trusted node's record does not serve")
		}
		clear(p.tags)
		time.Sleep(time.Minute)
		if w.resolves("", "latest") != "" || w.resolves("", img.manifest.String()) != "" {
			t.Error("the image is served although no node has a record")
		}
	})
}

func TestTrustedNodeDoesNotLiftA403(t *testing.T) {
	for status, lifted := range map[int]bool{http.StatusForbidden: false, http.StatusUnauthorized: true} {
		synctest.Test(t, func(t *testing.T) {
			w, p := withPeers(t, Config{})
			defer w.Close()
			img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
			w.origin.down = &fakeError{status: status}
			w.resolves("", "latest")
			time.Sleep(time.Minute)
			p.held[img.manifest] = img.data
			p.tags["h.example/team/app:latest"] = toldTag{Digest: img.manifest, At: time.Now()}
			w.origin.down = errNoRoute
			if got := w.resolves("", "latest") != ""; got != lifted {
				t.Errorf("after a %d, a newer record of a trusted node serves: %t", status, got)
			}
		})
	}
}

func TestOnlyAPullMovesATag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{Allowed: listsExample})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		tag := names.TagName(appRef, "latest")
		old := w.addImage(repo, "latest", 1000)
		w.resolves("", "latest")
		moved := w.addImage(repo, "latest", 2000)
		news := func(img image) {
			time.Sleep(time.Hour)
			_ = w.names.Hear(t.Context(), tag, names.Report{Resolution: names.NewResolution(names.Target{Digest: img.manifest}, time.Now(), true)})
		}
		for check, ask := range map[string]func(){
			"a kept image": func() { _, _ = w.names.Digest(t.Context(), oci.Image{Ref: appRef, Tag: "latest"}, "", true) },
			"a pin":        func() { w.pinFor(t, appRef, "latest", 2*day) },
			"another host": func() { _, _ = w.names.Answer(t.Context(), names.Question{Name: tag, Mode: names.Watched}) },
			"old news":     func() { news(old) },
		} {
			ask()
			if got := w.names.Report(tag); got.Digest != old.manifest || got.PublicAt.IsZero() {
				t.Errorf("the check for %s has changed the record: %+v", check, got)
			}
		}
		news(moved)
		if got := w.names.Report(tag).Digest; got != moved.manifest {
			t.Errorf("after a host's pull the record has %s", got)
		}
	})
}

func TestPinRenewsAllItsManifests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		platform := w.addImage(repo, "", 1000)
		index := addIndex(repo, "latest", platform)
		w.resolves("", "latest")
		w.resolves("", platform.manifest.String())
		pin := names.Pin{Image: oci.Image{Ref: appRef, Tag: "latest"}, Manifests: []digest.Digest{index, platform.manifest}}
		pin.PinNote = w.names.NoteFor(pin.Image, index, nil, pin.Manifests)
		w.join(&notedPin{pin})
		ctx, cancel := context.WithTimeout(t.Context(), 8*day)
		defer cancel()
		_ = w.names.Run(ctx)
		w.origin.down = errNoRoute
		if w.resolves("", "latest") != index || !w.pulls("", platform.manifest.String(), platform) {
			t.Error("the pinned image has expired")
		}
	})
}

// A client that has the image asks only for the tag.
func TestCheckOfATagRenewsItsPlatform(t *testing.T) {
	for _, login := range []string{"", good} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, Config{})
			defer w.Close()
			w.names.Join(names.Mesh{Disk: w.docs, Inventory: diskInventory{w: w}})
			repo := w.origin.repo("h.example", "team/app")
			repo.login(login)
			platform := w.addImage(repo, "", 1000)
			addIndex(repo, "latest", platform)
			w.resolves(login, "latest")
			w.resolves(login, platform.manifest.String())
			for range 8 * 12 {
				time.Sleep(2 * time.Hour)
				w.do("HEAD", appPath+"manifests/latest", "Authorization", login)
			}
			synctest.Wait()
			w.origin.down = errNoRoute
			if w.resolves(login, platform.manifest.String()) != platform.manifest {
				t.Errorf("the platform has expired for the login %q", login)
			}
		})
	}
}

func TestFailureOfOneTagGivesNoOldImageForAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		broken := w.addImage(repo, "broken", 1000)
		w.addImage(repo, "latest", 1001)
		w.resolves("", "broken")
		w.resolves("", "latest")
		moved := w.addImage(repo, "latest", 1002)
		w.refuse(origintest.Manifests, "", "broken", http.StatusInternalServerError)
		if w.resolves("", "broken") != broken.manifest {
			t.Error("the tag that fails is not served from its record")
		}
		if w.resolves("", "latest") != moved.manifest {
			t.Error("the healthy tag gives its old image")
		}
	})
}

// The stranger's first 403 has ended its records in the repository, so its second one ends no name for all.
func TestStrangerDoesNotEndTheImageOfALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		app := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
		w.resolves("", "latest")
		w.refuse(origintest.Manifests, "", "", http.StatusForbidden)
		for _, pull := range [][2]string{{"", "latest"}, {good, "latest"}, {"", app.manifest.String()}} {
			time.Sleep(time.Hour)
			w.resolves(pull[0], pull[1])
		}
		w.origin.down = errNoRoute
		if w.resolves(good, "latest") != app.manifest {
			t.Error("the login has lost its image")
		}
	})
}
