package mirror

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

const day = 24 * time.Hour

// TestTagDuringAnOutage: while the registry cannot answer, clients whose grant is not too old get
// a tag's last manifest and its layers. The answer tells its age.
func TestTagDuringAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		cfg    Config
		secret string // of the repository
		auth   string // of the client
		age    time.Duration
		down   error
		serve  bool
	}{
		"public":                       {age: 6 * day, down: errNoRoute, serve: true},
		"public, 503":                  {age: time.Hour, down: &fakeError{status: 503}, serve: true},
		"public, 429":                  {age: time.Hour, down: &fakeError{status: 429}, serve: true},
		"public, too long ago":         {age: 8 * day, down: errNoRoute},
		"public, to credentials":       {auth: bad, age: 6 * day, down: errNoRoute, serve: true},
		"public, switched off":         {cfg: Config{StaleTTL: Config{}.withDefaults().GrantTTL}, age: time.Hour, down: errNoRoute},
		"deleted":                      {age: time.Hour, down: &fakeError{status: 404}},
		"refused":                      {age: time.Hour, down: &fakeError{status: 401}},
		"private":                      {secret: good, auth: good, age: 23 * time.Hour, down: errNoRoute, serve: true},
		"private, too long ago":        {secret: good, auth: good, age: 25 * time.Hour, down: errNoRoute},
		"private, policy":              {cfg: Config{StalePrivateTTL: time.Hour}, secret: good, auth: good, age: 2 * time.Hour, down: errNoRoute},
		"private, anonymous":           {secret: good, auth: "", age: time.Hour, down: errNoRoute},
		"private, others' credentials": {secret: good, auth: bad, age: time.Hour, down: errNoRoute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, c.cfg)
				defer w.Close()
				repo := w.origin.repo("h.example", "team/app")
				repo.login(c.secret)
				img := w.addImage(repo, "latest", 1000)
				pulled := time.Now()
				wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", c.secret), 200)
				wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", c.secret), 200)
				time.Sleep(c.age)
				w.origin.down = c.down
				for _, method := range []string{"HEAD", "GET"} {
					rec := w.do(method, appPath+"manifests/latest", "Authorization", c.auth)
					if (rec.Code == 200) != c.serve {
						t.Fatalf("%s: %d %s", method, rec.Code, rec.Body)
					}
					if !c.serve {
						continue
					}
					h, age := rec.Header(), time.Since(pulled) // after the registry was asked again
					if h.Get("Docker-Content-Digest") != img.manifest.String() || h.Get("Age") != itoa(int(age.Seconds())) ||
						!strings.Contains(h.Get("Warning"), age.Round(time.Second).String()+" ago") {
						t.Fatalf("%v", h)
					}
				}
				if rec := w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", c.auth); (rec.Code == 200) != c.serve {
					t.Fatalf("layer: %d %s", rec.Code, rec.Body)
				}
				if n := w.Stats().StaleTags; (n == 2) != c.serve {
					t.Fatalf("%d stale tags counted", n)
				}
			})
		})
	}
}

// TestTagAfterAnOutage: the registry's answer counts again as soon as there is one.
func TestTagAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		w.addImage(repo, "latest", 1000)
		wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
		w.origin.down = errNoRoute
		rec := w.do("GET", appPath+"manifests/latest")
		wantStatus(t, rec, 200)
		moved := w.addImage(repo, "latest", 2000)
		w.origin.down = nil
		time.Sleep(names.OutageTTL)
		rec = w.do("GET", appPath+"manifests/latest")
		if rec.Body.String() != string(moved.data) || rec.Header().Get("Age") != "" || rec.Header().Get("Warning") != "" {
			t.Fatalf("%d %v", rec.Code, rec.Header())
		}
	})
}

// TestTagWithSilentRegistry: if the registry does not answer, all clients get the tag's last
// manifest. The first one waits for names.StalePatience, the next ones do not wait.
func TestTagWithSilentRegistry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
		wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
		w.origin.silent = true
		for _, want := range []time.Duration{names.StalePatience, 0, 0} {
			start := time.Now()
			wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
			if d := time.Since(start); d != want {
				t.Fatalf("waited %v, want %v", d, want)
			}
		}
		time.Sleep(2 * w.cfg.ManifestTimeout) // the first question has ended
		before, _ := w.origin.asked()
		wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
		if after, _ := w.origin.asked(); after == before {
			t.Fatal("the registry is not asked again")
		}
	})
}

// TestTagRevalidatedByHead: the mirror asks by HEAD whether a tag still names its last manifest.
// If the tag names another one now, the client gets that.
func TestTagRevalidatedByHead(t *testing.T) {
	for name, quirk := range map[string]origintest.Hook{"plain": origintest.EditHeader(func(http.Header) {}), "no HEAD": noHead, "no digest": noDigest} {
		for _, blind := range []bool{false, true} {
			w := newWorld(t, Config{})
			w.origin.Intercept(origintest.Manifests, func(rw http.ResponseWriter, r *http.Request, next http.Handler) {
				if blind {
					r.Header.Del("If-None-Match")
				}
				quirk(rw, r, next)
			})
			repo := w.origin.repo("h.example", "team/app")
			img := w.addImage(repo, "latest", 100)
			for range 2 {
				if rec := w.do("GET", appPath+"manifests/latest"); rec.Body.String() != string(img.data) {
					t.Fatalf("%s: %d", name, rec.Code)
				}
			}
			if last := w.origin.last(); name == "plain" && (last.Method != http.MethodHead || last.Header.Get("If-None-Match") != etag(img.manifest)) {
				t.Errorf("%s: asked by %s", name, last.Method)
			}
			moved := w.addImage(repo, "latest", 200)
			if rec := w.do("GET", appPath+"manifests/latest"); rec.Body.String() != string(moved.data) {
				t.Errorf("%s: the old image", name)
			}
		}
	}
}

// TestTagTTL: within TagTTL after a pull by tag, clients with a fresh grant for the manifest get
// it without a question to the registry, unless their Accept header could make the registry choose
// another one.
func TestTagTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{TagTTL: time.Minute})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		img := w.addImage(repo, "latest", 100)
		index := repo.put("multi", v1.MediaTypeImageIndex, []byte(`{"manifests":[]}`))
		asked := func(what string, more int, target string, headers ...string) {
			t.Helper()
			before, _ := w.origin.asked()
			wantStatus(t, w.do("GET", appPath+target, headers...), 200)
			if after, _ := w.origin.asked(); after-before != more {
				t.Fatalf("%s: %d questions, want %d", what, after-before, more)
			}
		}
		one, all := []string{"Accept", v1.MediaTypeImageManifest}, []string{"Accept", v1.MediaTypeImageManifest + ", " + v1.MediaTypeImageIndex + ";q=0.5"}
		asked("first", 1, "manifests/latest", one...)
		asked("again", 0, "manifests/latest", one...)
		asked("another Accept", 1, "manifests/latest", all...)
		asked("first of the index", 1, "manifests/multi")
		asked("an index for another client that accepts it", 0, "manifests/multi", all...)
		asked("other credentials", 1, "manifests/latest", "Authorization", good)
		time.Sleep(time.Minute)
		asked("later", 1, "manifests/multi")
		if w.names.Report(names.TagName(appRef, "multi")).Digest != index || img.manifest == index {
			t.Fatal("the tag is not cached")
		}
	})
}

// TestTagsRestored: if the node restarts during an outage of the registry, clients can still pull
// the tags that anonymous clients got before, but not private ones. No restored tag counts as
// fresh.
func TestTagsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{TagTTL: time.Minute})
		img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
		private := w.origin.repo("h.example", "team/private")
		private.login(good)
		w.addImage(private, "latest", 2000)
		wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
		wantStatus(t, w.do("GET", "/v2/h.example/team/private/manifests/latest", "Authorization", good), 200)
		kept := slices.DeleteFunc(w.publicRecords(), func(rec names.Record) bool { return rec.Name.Kind == names.Manifest })
		if len(kept) != 1 || kept[0].Name != names.TagName(appRef, "latest") || kept[0].Digest != img.manifest {
			t.Fatalf("%+v", kept)
		}
		w.Close()
		future := kept[0]
		future.Name.Tag, future.At = "future", time.Now().Add(time.Hour)
		badTag, badDigest := kept[0], kept[0]
		badTag.Name.Tag, badDigest.Name.Tag, badDigest.Digest = "../x", "x", "sha256:1"

		next := newWorld(t, Config{TagTTL: time.Minute})
		defer next.Close()
		next.succeed(w)
		next.Restore(names.Saved{Records: append(kept, future, badTag, badDigest)})
		if n := len(next.publicRecords()); n != 1 {
			t.Fatalf("%d tags restored", n)
		}
		next.origin.down = errNoRoute
		for _, target := range []string{"manifests/latest", "manifests/" + img.manifest.String(), "blobs/" + img.layer.String()} {
			wantStatus(t, next.do("GET", appPath+target), 200)
		}
		wantStatus(t, next.do("GET", "/v2/h.example/team/private/manifests/latest", "Authorization", good), 502)
		if next.Stats().TagHits+next.Stats().GrantHits != 0 {
			t.Fatalf("a restored tag or grant counted as fresh: %+v", next.Stats())
		}
		next.origin.down = &fakeError{status: 401}
		time.Sleep(names.OutageTTL)
		wantStatus(t, next.do("GET", appPath+"manifests/latest"), 401)
		if n := len(next.publicRecords()); n != 0 {
			t.Fatal("a tag that the registry refuses is still public")
		}
	})
}

func TestAcceptable(t *testing.T) {
	for _, c := range []struct {
		accept, mediaType string
		want              bool
	}{
		{v1.MediaTypeImageManifest, v1.MediaTypeImageManifest, true},
		{v1.MediaTypeImageManifest, v1.MediaTypeImageManifest + "; charset=utf-8", true},
		{"text/html, " + v1.MediaTypeImageManifest + ";q=0.1", v1.MediaTypeImageManifest, true},
		{"a/b, */*", v1.MediaTypeImageManifest, true},
		{v1.MediaTypeImageIndex, v1.MediaTypeImageManifest, false},
		{"", v1.MediaTypeImageManifest, false},
	} {
		if got := oci.Accepts(c.accept, c.mediaType); got != c.want {
			t.Errorf("%q for %q: %v", c.mediaType, c.accept, got)
		}
	}
}

// TestDigestsRestored: if the node restarts during an outage of the registry, clients can still
// pull a public manifest that was pulled by digest before. They can do so until the registry's
// last answer is StaleTTL old, however often the manifest was served meanwhile.
func TestDigestsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		img := w.addImage(w.origin.repo("h.example", "team/app"), "", 1000)
		private := w.origin.repo("h.example", "team/private")
		private.login(good)
		secret := w.addImage(private, "", 2000)
		manifest, layer := appPath+"manifests/"+img.manifest.String(), appPath+"blobs/"+img.layer.String()
		secretPath := "/v2/h.example/team/private/manifests/" + secret.manifest.String()
		wantStatus(t, w.do("GET", manifest), 200)
		wantStatus(t, w.do("GET", secretPath, "Authorization", good), 200)
		w.origin.down = errNoRoute
		for _, age := range []time.Duration{0, 3 * day, 6 * day, 9 * day} {
			next := newWorld(t, Config{})
			next.succeed(w)
			next.origin.down = w.origin.down
			next.Restore(w.Saved())
			w.Close()
			w = next
			status := 200
			if age > 7*day {
				status = 502
			}
			wantStatus(t, w.do("GET", manifest), status)
			wantStatus(t, w.do("GET", layer), status)
			wantStatus(t, w.do("GET", secretPath, "Authorization", good), 502)
			if w.Stats().GrantHits != 0 {
				t.Fatal("a restored grant counted as fresh")
			}
			time.Sleep(3 * day)
		}
		w.Close()
	})
}

// TestBrokenRepositoryDoesNotMakeOthersStale: a registry that fails for one repository is asked
// about the others, whatever the failure.
func TestBrokenRepositoryDoesNotMakeOthersStale(t *testing.T) {
	for name, status := range map[string]int{"500": 500, "429": 429, "no answer": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				broken, working := w.origin.repo("h.example", "broken"), w.origin.repo("h.example", "team/app")
				w.addImage(broken, "latest", 1000)
				w.addImage(working, "latest", 1001)
				const brokenPath = "/v2/h.example/broken/manifests/latest"
				wantStatus(t, w.do("GET", brokenPath), 200)
				wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
				w.origin.Intercept(origintest.Manifests, func(rw http.ResponseWriter, r *http.Request, next http.Handler) {
					switch {
					case !strings.Contains(r.URL.Path, "/broken/"):
						next.ServeHTTP(rw, r)
					case status == 0:
						panic(http.ErrAbortHandler)
					default:
						rw.WriteHeader(status)
					}
				})
				if rec := w.do("GET", brokenPath); rec.Code != 200 || rec.Header().Get("Warning") == "" {
					t.Fatalf("broken repository: %d", rec.Code)
				}
				moved := w.addImage(working, "latest", 2000)
				if rec := w.do("GET", appPath+"manifests/latest"); rec.Body.String() != string(moved.data) {
					t.Fatalf("working repository: %d, an old image", rec.Code)
				}
			})
		})
	}
}

// TestClientThatAcceptsOnlyManifests: for a multi-platform tag the registry chooses by Accept,
// also if the mirror has the index from another client. Some registries look at If-None-Match
// before they look at Accept.
func TestClientThatAcceptsOnlyManifests(t *testing.T) {
	for _, peers := range []bool{false, true} {
		w := newWorld(t, Config{})
		if peers {
			w, _ = withPeers(t, Config{})
		}
		repo := w.origin.repo("h.example", "team/app")
		platform := w.addImage(repo, "", 1000)
		index := repo.put("latest", v1.MediaTypeImageIndex, []byte(`{"manifests":[]}`))
		w.origin.Intercept(origintest.Manifests, func(rw http.ResponseWriter, r *http.Request, next http.Handler) {
			if !oci.Accepts(r.Header.Get("Accept"), v1.MediaTypeImageIndex) && r.Header.Get("If-None-Match") != etag(index) {
				r.URL.Path = strings.Replace(r.URL.Path, "latest", platform.manifest.String(), 1)
			}
			next.ServeHTTP(rw, r)
		})
		for i := range 4 {
			accept, want := oci.AcceptAll, index
			if i%2 == 1 {
				accept, want = v1.MediaTypeImageManifest, platform.manifest
			}
			for _, method := range []string{"HEAD", "GET"} {
				rec := w.do(method, appPath+"manifests/latest", "Accept", accept)
				if got := rec.Header().Get("Docker-Content-Digest"); rec.Code != 200 || got != want.String() {
					t.Errorf("%s %d: %d, %s, want %s", method, i, rec.Code, got, want)
				}
			}
		}
	}
}
