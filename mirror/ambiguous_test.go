package mirror

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/mirror/origin"
)

// TestNameThatRepeatsTheRegistry: if a name repeats the registry of ns, it means the repository
// with the whole name. It means the one with the shorter name only if the registry lacks the first
// or refuses it.
func TestNameThatRepeatsTheRegistry(t *testing.T) {
	for name, c := range map[string]struct {
		registry, path string
		whole, short   string // repositories that exist
		private        string // the one of them that wants a login
		want           string // the repository that serves, "" if none
		asked          int    // questions for the pull; a plain pull has two
	}{
		"both exist":                   {"lab.test", "lab.test/app", "lab.test/app", "app", "", "lab.test/app", 2},
		"only the whole name":          {"lab.test", "lab.test/app", "lab.test/app", "", "", "lab.test/app", 2},
		"only the short name":          {"lab.test", "lab.test/app", "", "app", "", "app", 3},
		"the whole name is refused":    {"lab.test", "lab.test/app", "lab.test/app", "app", "lab.test/app", "app", 4},
		"more elements":                {"lab.test", "lab.test/team/app", "lab.test/team/app", "team/app", "", "lab.test/team/app", 2},
		"the registry three times":     {"lab.test", "lab.test/lab.test/app", "", "lab.test/app", "", "lab.test/app", 3},
		"a port is no part of a name":  {"lab.test:5000", "lab.test:5000/app", "", "app", "", "app", 2},
		"upper case":                   {"lab.test", "LAB.test/app", "", "app", "", "app", 3},
		"Docker Hub has no such names": {"docker.io", "docker.io/team/app", "", "team/app", "", "team/app", 2},
		"neither":                      {"lab.test", "lab.test/app", "", "", "", "", 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			images := map[string]image{}
			for i, repository := range []string{c.whole, c.short} {
				if repository != "" {
					repo := w.origin.repo(c.registry, repository)
					images[repository] = w.addImage(repo, "1", 1000+i)
					if repository == c.private {
						repo.login(good)
					}
				}
			}
			path, ns := "/v2/"+c.path, "?ns="+c.registry
			rec := w.do("HEAD", path+"/manifests/1"+ns)
			if c.want == "" {
				wantStatus(t, rec, 404)
			} else {
				img := images[c.want]
				wantStatus(t, rec, 200)
				if got := rec.Header().Get("Docker-Content-Digest"); got != img.manifest.String() {
					t.Fatalf("HEAD: %s, want the image of %s", got, c.want)
				}
				if rec := w.do("GET", path+"/manifests/"+img.manifest.String()+ns); rec.Body.String() != string(img.data) {
					t.Fatalf("by digest: %d %s", rec.Code, rec.Body)
				}
				if rec := w.do("GET", path+"/blobs/"+img.layer.String()+ns); rec.Body.String() != string(img.layerData) {
					t.Fatalf("layer: %d", rec.Code)
				}
			}
			if do, heads := w.origin.asked(); do+heads != c.asked {
				t.Errorf("%d questions, want %d", do+heads, c.asked)
			}
		})
	}
}

// TestRepositoryOfAnAmbiguousNameIsRemembered: once the whole name has answered, the mirror does not fall back
// to the shorter one. If a repository appears under the whole name, the next pulls use it. A short
// name in use stays in use while the registry is away.
func TestRepositoryOfAnAmbiguousNameIsRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		const path = "/v2/lab.test/app/manifests/"
		short := w.addImage(w.origin.repo("lab.test", "app"), "1", 1000)
		w.addImage(w.origin.repo("lab.test", "app"), "2", 1001)
		pull := func(what string, want image) {
			t.Helper()
			if rec := w.do("GET", path+"1?ns=lab.test"); rec.Body.String() != string(want.data) {
				t.Fatalf("%s: %d %s", what, rec.Code, rec.Body)
			}
		}
		pull("only the short name", short)
		time.Sleep(shortTTL)
		w.origin.down = &fakeError{status: 503}
		pull("during an outage", short)
		w.origin.down = nil
		time.Sleep(shortTTL)
		whole := w.addImage(w.origin.repo("lab.test", "lab.test/app"), "1", 2000)
		pull("the whole name exists by now", whole)
		wantStatus(t, w.do("GET", path+"2?ns=lab.test"), 404)
		w.origin.down = &fakeError{status: 503}
		pull("during another outage", whole)
	})
}

// TestBrokenRegistryDoesNotChangeTheImage: the registry's errors are no reason to serve the
// repository of the shorter name.
func TestBrokenRegistryDoesNotChangeTheImage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		w.addImage(w.origin.repo("lab.test", "app"), "1", 1000)
		wantStatus(t, w.do("GET", "/v2/app/manifests/1?ns=lab.test"), 200)
		w.origin.down = &fakeError{status: 503}
		wantStatus(t, w.do("GET", "/v2/lab.test/app/manifests/1?ns=lab.test"), 503)
	})
}

// TestRepositoryChoiceSurvivesARestart: if the registry is away after a restart, a tag that was pulled by a
// name with the registry in front is found again. The whole name means no other repository then.
func TestRepositoryChoiceSurvivesARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		short := w.addImage(w.origin.repo("lab.test", "app"), "1", 1000)
		w.addImage(w.origin.repo("lab.test", "plain"), "1", 2000)
		wantStatus(t, w.do("GET", "/v2/lab.test/app/manifests/1?ns=lab.test"), 200)
		wantStatus(t, w.do("GET", "/v2/plain/manifests/1?ns=lab.test"), 200)
		time.Sleep(time.Hour)
		next := newWorld(t, Config{})
		defer next.Close()
		next.succeed(w)
		next.Restore(w.Saved())
		next.origin.down = &fakeError{status: 503}
		for _, reference := range []string{"1", short.manifest.String()} {
			if rec := next.do("GET", "/v2/lab.test/app/manifests/"+reference+"?ns=lab.test"); rec.Body.String() != string(short.data) {
				t.Errorf("%s: %d %s", reference, rec.Code, rec.Body)
			}
		}
		wantStatus(t, next.do("GET", "/v2/lab.test/plain/manifests/1?ns=lab.test"), 503)
	})
}

// TestPushToANameThatRepeatsTheRegistry: a push goes to the repository with the whole name, unless
// only the one with the shorter name exists or is in use. All requests of a push go to the same one.
func TestPushToANameThatRepeatsTheRegistry(t *testing.T) {
	for name, c := range map[string]struct {
		repositories []string // that exist
		pulled       bool     // a client has pulled by this name before
		want         string
	}{
		"new":              {want: "lab.test/app"},
		"whole name":       {repositories: []string{"lab.test/app"}, want: "lab.test/app"},
		"both":             {repositories: []string{"lab.test/app", "app"}, want: "lab.test/app"},
		"short name":       {repositories: []string{"app"}, want: "app"},
		"short name, used": {repositories: []string{"app"}, pulled: true, want: "app"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			for _, repository := range c.repositories {
				repo := w.origin.repo("lab.test", repository)
				repo.Put(repo.name+"/tags/list", "application/json", []byte(`{"tags":["1"]}`))
				w.addImage(repo, "1", 1000)
			}
			if c.pulled {
				wantStatus(t, w.do("GET", "/v2/lab.test/app/manifests/1?ns=lab.test"), 200)
			}
			w.origin.pushHook = func(req origin.Request, _ []byte) (*http.Response, error) {
				w.origin.Put("lab.test/lab.test/app/tags/list", "application/json", []byte(`{"tags":[]}`)) // as if the push made it
				return answerWith(201)(req, nil)
			}
			wantStatus(t, w.send("POST", "/v2/lab.test/app/blobs/uploads/?ns=lab.test", ""), 201)
			wantStatus(t, w.send("PUT", "/v2/lab.test/app/manifests/2?ns=lab.test", "{}"), 201)
			for _, p := range w.origin.pushes {
				if p.Repository != c.want {
					t.Errorf("%s went to %s, want %s", p.Path, p.Repository, c.want)
				}
			}
		})
	}
}
