package mirror

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/mirror/names"
)

// lazyReader reads ranges of a layer, as a running container does.
type lazyReader struct {
	*world
	repo repository
	img  image
	auth string
}

// lazyKind is a lazy puller and its image.
type lazyKind struct {
	secret, auth string        // the Authorization that the repository wants, and that the reader sends
	manifest     bool          // the reader has asked for the manifest
	patience     time.Duration // for the renewal of a stale grant
}

var lazyKinds = map[string]lazyKind{
	"public":                   {"", "", true, 500 * time.Millisecond},
	"public, without manifest": {"", "", false, 500 * time.Millisecond},
	"public, with a login":     {"", good, true, 2 * time.Second},
	"private":                  {good, good, true, 2 * time.Second},
	"private, no manifest":     {good, good, false, 2 * time.Second},
}

// forLazyKinds runs a test for each kind of reader, after its first read.
func forLazyKinds(t *testing.T, test func(*testing.T, lazyReader, lazyKind)) {
	for name, kind := range lazyKinds {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				r := lazyReader{world: w, repo: w.origin.repo("h.example", "team/app"), auth: kind.auth}
				r.repo.login(kind.secret)
				r.img = w.addImage(r.repo, "latest", 1<<20)
				if kind.manifest {
					wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", kind.auth), 200)
				}
				r.mustRead(t)
				test(t, r, kind)
			})
		})
	}
}

func (r lazyReader) read() (status int, waited time.Duration) {
	begun := time.Now()
	rec := r.do("GET", appPath+"blobs/"+r.img.layer.String(), "Authorization", r.auth, "Range", "bytes=10-19")
	return rec.Code, time.Since(begun)
}

func (r lazyReader) mustRead(t *testing.T) time.Duration {
	t.Helper()
	status, waited := r.read()
	if status != http.StatusPartialContent {
		t.Fatalf("status %d after %v", status, waited)
	}
	return waited
}

// setRegistry changes the registry while questions may be running.
func (r lazyReader) setRegistry(change func(*registries)) {
	r.origin.mu.Lock()
	defer r.origin.mu.Unlock()
	change(r.origin)
}

// restart returns the reader of a new mirror, which has the disk of the old one.
func (r lazyReader) restart(t *testing.T) lazyReader {
	saved := r.Saved()
	r.Mirror.Close()
	r.start(Config{})
	r.Restore(saved)
	return r
}

// TestRangesWaitOnceForASilentRegistry also checks that the blob keeps its name in the mesh, under
// which its pieces are stored.
func TestRangesWaitOnceForASilentRegistry(t *testing.T) {
	forLazyKinds(t, func(t *testing.T, r lazyReader, kind lazyKind) {
		r.setRegistry(func(o *registries) { o.silent = true })
		time.Sleep(time.Hour)
		if waited := r.mustRead(t); waited != kind.patience {
			t.Errorf("the first read waited %v", waited)
		}
		for i := range 300 {
			if waited := r.mustRead(t); waited > 0 {
				t.Fatalf("read %d waited %v", i, waited)
			}
			time.Sleep(3 * time.Second)
		}
		for _, want := range r.mesh.wants {
			if want.Authorization != kind.secret {
				t.Fatalf("the mesh got the login %q", want.Authorization)
			}
		}
	})
}

func TestSteadyReaderNeverWaitsForItsGrant(t *testing.T) {
	forLazyKinds(t, func(t *testing.T, r lazyReader, _ lazyKind) {
		const seconds = int(names.PublicTTL/time.Second) - 1
		for i := range seconds {
			r.setRegistry(func(o *registries) { o.until, o.silent = time.Now().Add(900*time.Millisecond), i > 150 })
			if waited := r.mustRead(t); waited > 0 {
				t.Fatalf("read %d waited %v", i, waited)
			}
			time.Sleep(time.Second)
		}
		if do, heads := r.origin.asked(); do+heads > seconds/5 {
			t.Errorf("%d questions", do+heads)
		}
	})
}

func TestRefusalEndsRanges(t *testing.T) {
	for name, story := range map[string]func(*testing.T, lazyReader){
		"steady reader": func(_ *testing.T, r lazyReader) {
			r.repo.login("Bearer new")
			for range 60 {
				r.read()
				time.Sleep(time.Second)
			}
		},
		"idle reader": func(_ *testing.T, r lazyReader) {
			r.repo.login("Bearer new")
			time.Sleep(time.Minute)
		},
		"slow registry": func(_ *testing.T, r lazyReader) {
			r.repo.login("Bearer new")
			time.Sleep(time.Minute)
			r.setRegistry(func(o *registries) { o.until = time.Now().Add(5 * time.Second) })
			r.read()
			time.Sleep(5 * time.Second)
		},
		"after an outage": func(t *testing.T, r lazyReader) {
			r.setRegistry(func(o *registries) { o.down = errNoRoute })
			time.Sleep(time.Hour)
			r.mustRead(t)
			synctest.Wait()
			r.repo.login("Bearer new")
			r.setRegistry(func(o *registries) { o.down = nil })
			time.Sleep(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			forLazyKinds(t, func(t *testing.T, r lazyReader, _ lazyKind) {
				story(t, r)
				synctest.Wait()
				if status, _ := r.read(); status != 401 && status != 403 {
					t.Fatalf("status %d", status)
				}
				time.Sleep(time.Minute)
				r.setRegistry(func(o *registries) { o.silent = true })
				if status, _ := r.read(); status < 400 {
					t.Fatalf("status %d in a later outage", status)
				}
			})
		})
	}
}

// TestNewLoginsDoNotOutrunASlowRefusal: a grant to anonymous clients serves every login in an outage.
// So it has to end when the repository becomes private, also if no anonymous client asks.
func TestNewLoginsDoNotOutrunASlowRefusal(t *testing.T) {
	forLazyKinds(t, func(t *testing.T, r lazyReader, _ lazyKind) {
		r.repo.login("Bearer new")
		time.Sleep(time.Hour)
		var status int
		for i := range 2 {
			r.auth = fmt.Sprint("Bearer ", i)
			r.setRegistry(func(o *registries) { o.until = time.Now().Add(5 * time.Second) })
			status, _ = r.read()
			time.Sleep(10 * time.Second)
		}
		if status != 403 {
			t.Errorf("status %d", status)
		}
	})
}

func TestPublicRangesOutliveARestartInAnOutage(t *testing.T) {
	forLazyKinds(t, func(t *testing.T, r lazyReader, kind lazyKind) {
		time.Sleep(time.Hour)
		r.setRegistry(func(o *registries) { o.silent = true })
		r = r.restart(t).restart(t)
		status, waited := r.read()
		if kind.auth != "" { // answers to logins are not saved
			if status != 504 {
				t.Errorf("status %d", status)
			}
			return
		}
		if want := r.mesh.wants[len(r.mesh.wants)-1]; status != 206 || waited != kind.patience || want.First().Len != 10 {
			t.Errorf("status %d after %v; the mesh was asked for %d bytes", status, waited, want.First().Len)
		}
		if rec := r.do("GET", appPath+"blobs/"+r.img.config.String()); (rec.Code == 200) != kind.manifest {
			t.Errorf("another blob of the image: status %d", rec.Code)
		}
		wantStatus(t, r.do("GET", "/v2/h.example/other/blobs/"+r.img.layer.String(), "Range", "bytes=0-1"), 504)
		r.setRegistry(func(o *registries) { o.silent = false })
		r.repo.login(good)
		time.Sleep(5 * time.Minute)
		if status, _ := r.read(); status != 401 {
			t.Errorf("status %d after the repository has become private", status)
		}
	})
}

// TestNydusGetsAToken: nydusd cuts each value of a challenge at its first "=".
func TestNydusGetsAToken(t *testing.T) {
	w := newWorld(t, Config{})
	img, _ := login(t, w)
	blob, header := "/v2/team/app/blobs/"+img.layer.String(), []string{registryHeader, "https://h.example", "Range", "bytes=0-1"}
	rec := w.do("GET", blob, header...)
	wantStatus(t, rec, 401)
	cut := regexp.MustCompile(`(="[^"=]*)=[^"]*"`).ReplaceAllString(rec.Header().Get("Www-Authenticate"), `$1"`)
	token := "Bearer " + w.token(t, cut, basic("me:secret"))
	wantStatus(t, w.do("GET", blob, append(header, "Authorization", token)...), 206)
	rec = w.do("GET", blob, registryHeader, "https://other.example", "Authorization", token)
	if rec.Code != 401 || !strings.Contains(rec.Body.String(), "token") {
		t.Errorf("for another registry: %d %s", rec.Code, rec.Body)
	}
}

func TestBypassedNamesRegistriesWhoseLayersNobodyGets(t *testing.T) {
	const containerd = "containerd/1.6.20"
	for name, c := range map[string]struct {
		client, layerAuth string // "": nobody asks for the layer
		want              string
	}{
		"the layer is not asked for": {containerd, "", "h.example"},
		"the layer is refused":       {containerd, bad, "h.example"},
		"the layer is served":        {containerd, good, ""},
		"another client":             {"crane/0.22", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, begun := newWorld(t, Config{}), time.Now().Add(-time.Second)
				defer w.Close()
				repo := w.origin.repo("h.example", "team/app")
				repo.login(good)
				img := w.addImage(repo, "latest", 1000)
				for _, target := range []string{"manifests/latest", "blobs/" + img.config.String()} {
					wantStatus(t, w.do("GET", appPath+target, "Authorization", good, "User-Agent", c.client), 200)
				}
				atOnce := make(chan []string)
				go func() { atOnce <- w.Bypassed(t.Context(), begun) }()
				time.Sleep(layerDelay / 2)
				if c.layerAuth != "" {
					w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", c.layerAuth, "Range", "bytes=0-1")
				}
				if got := strings.Join(<-atOnce, " "); got != c.want {
					t.Errorf("asked at once: got %q, want %q", got, c.want)
				}
				if got := strings.Join(w.Bypassed(t.Context(), begun), " "); got != c.want || w.Bypassed(t.Context(), time.Now()) != nil {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

// TestRefusalEndsPublicGrants: once the registry has refused anonymous clients what it gave them before,
// they get nothing else of the repository by being faster than its answer, and nothing after a restart.
func TestRefusalEndsPublicGrants(t *testing.T) {
	for name, refused := range map[string]func(lazyReader) (target, auth string){
		"the tag":        func(lazyReader) (string, string) { return "manifests/latest", "" },
		"another blob":   func(r lazyReader) (string, string) { return "blobs/" + r.img.config.String(), "" },
		"a login's blob": func(r lazyReader) (string, string) { return "blobs/" + r.img.config.String(), good },
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", restart ", restart), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := lazyReader{world: newWorld(t, Config{})}
					defer func() { r.Close() }()
					r.repo = r.origin.repo("h.example", "team/app")
					r.img = r.addImage(r.repo, "latest", 1<<20)
					wantStatus(t, r.do("GET", appPath+"manifests/latest"), 200)
					r.mustRead(t)
					r.repo.login(good)
					time.Sleep(time.Hour)
					target, auth := refused(r)
					r.do("GET", appPath+target, "Authorization", auth)
					time.Sleep(time.Hour)
					if restart {
						r = r.restart(t)
					}
					r.setRegistry(func(o *registries) { o.until = time.Now().Add(time.Second) })
					if status, _ := r.read(); status != 401 {
						t.Errorf("status %d", status)
					}
				})
			})
		}
	}
}
