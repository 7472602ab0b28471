package mirror

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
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

func TestMistypedNamesPauseNoValidHeader(t *testing.T) {
	w, login := newWorld(t, Config{}), basic("robot:secret")
	w.addImage(w.origin.repo("h.example", "team/app"), "latest", 10)
	guard := func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		switch tag := path.Base(r.URL.Path); {
		case r.Header.Get("Authorization") != login, tag == "v1":
			w.Header().Set("Www-Authenticate", `Basic realm="registry"`)
			w.WriteHeader(http.StatusUnauthorized)
		case tag == "latest":
			next.ServeHTTP(w, r)
		}
	}
	w.origin.Intercept(origintest.Manifests, guard)
	w.origin.Intercept(origintest.Others, guard)
	for i := range 2 * maxHeaderRefusals {
		mistyped := "/v2/team/app" + itoa(i) + "/manifests/v1?ns=h.example"
		wantStatus(t, w.do("HEAD", mistyped, "User-Agent", dockerAgent, "Authorization", login), 401)
	}
	wantStatus(t, w.do("HEAD", latestByName, "User-Agent", dockerAgent, "Authorization", login), 200)
}

func TestLoginHeaderFollowsAnyAnonymousError(t *testing.T) {
	for _, status := range []int{400, 500} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, Config{})
			defer w.Close()
			w.addImage(w.origin.repo("h.example", "team/app"), "latest", 10)
			w.origin.Intercept(origintest.Others, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
				_, _ = w.Write([]byte(`{"token":"for` + itoa(len(r.Header.Get("Authorization"))) + `"}`))
			})
			w.origin.Intercept(origintest.Manifests, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				switch r.Header.Get("Authorization") {
				case "":
					w.Header().Set("Www-Authenticate", `Bearer realm="https://h.example/token"`)
					w.WriteHeader(http.StatusUnauthorized)
				case "Bearer for0": // anonymous
					w.WriteHeader(status)
				default:
					next.ServeHTTP(w, r)
				}
			})
			wantStatus(t, w.do("HEAD", latestByName, "User-Agent", dockerAgent, "Authorization", basic("robot:secret")), 200)
		})
	}
}

// asPod sends a request as containerd does with a login header. After a challenge it gets a token
// with tokenLogin, and sends that in place of the header.
func (w *world) asPod(t *testing.T, method, target, header, tokenLogin string) *httptest.ResponseRecorder {
	t.Helper()
	rec := w.do(method, target, "User-Agent", "containerd/2.1", "Authorization", header)
	if rec.Code != http.StatusUnauthorized {
		return rec
	}
	token := w.token(t, rec.Header().Get("Www-Authenticate"), tokenLogin)
	return w.do(method, target, "User-Agent", "containerd/2.1", "Authorization", "Bearer "+token)
}

func TestHeaderHidesNoPullSecretInAnOutage(t *testing.T) {
	robot, secret := basic("robot:other"), basic("pod:secret")
	for name, fail := range map[string]func(*registries){
		"503":      func(r *registries) { r.down = &fakeError{status: 503} },
		"429":      func(r *registries) { r.down = &fakeError{status: 429} },
		"no route": func(r *registries) { r.down = errNoRoute },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				repo := w.origin.repo("h.example", "team/app")
				img := w.addImage(repo, "latest", 10)
				repo.login(robot) // the robot has lost its right since
				wantStatus(t, w.asPod(t, "HEAD", latestByName, robot, secret), 200)
				repo.login(secret)
				time.Sleep(time.Hour)
				pull := func() {
					for _, step := range []struct{ method, target string }{
						{"HEAD", latestByName},
						{"GET", "/v2/team/app/manifests/" + img.manifest.String() + "?ns=h.example"},
					} {
						start := time.Now()
						wantStatus(t, w.asPod(t, step.method, step.target, robot, secret), 200)
						if took := time.Since(start); took >= 30*time.Second {
							t.Errorf("%s took %v, and containerd has given up", step.method, took)
						}
					}
				}
				pull()
				time.Sleep(time.Hour)
				fail(w.origin)
				pull()
				w.pauses = newHeaderPauses() // as after a restart
				pull()
				// Without a secret, containerd 1 gets an anonymous token, and 2 uses the header.
				for _, tokenLogin := range []string{"", robot} {
					if rec := w.asPod(t, "HEAD", latestByName, robot, tokenLogin); rec.Code < 429 {
						t.Errorf("a pod without a secret gets %d", rec.Code)
					}
				}
			})
		})
	}
}

func TestHeaderIsNotChallengedInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, robot := newWorld(t, Config{}), basic("robot:secret")
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		w.addImage(repo, "latest", 10)
		repo.login(robot)
		wantStatus(t, w.asPod(t, "GET", latestByName, robot, ""), 200)
		wantStatus(t, w.asPod(t, "GET", latestByName, basic("robot:other"), ""), 401)
		time.Sleep(time.Hour)
		w.origin.down = &fakeError{status: 503}
		const unknown = "/v2/team/app/manifests/unknown?ns=h.example"
		for name, c := range map[string]struct {
			target, agent, header string
			want                  int
		}{
			"the header has a grant":              {latestByName, "containerd/2.1", robot, 200},
			"the header works in the repository":  {unknown, "containerd/2.1", robot, 503},
			"the header is new to the repository": {unknown, "containerd/2.1", basic("robot:new"), 503},
			"dockerd":                             {unknown, dockerAgent, basic("robot:other"), 503},
			"BuildKit":                            {unknown, buildKitAgent, basic("robot:other"), 503},
		} {
			if rec := w.do("HEAD", c.target, "User-Agent", c.agent, "Authorization", c.header); rec.Code != c.want {
				t.Errorf("%s: got %d, want %d", name, rec.Code, c.want)
			}
		}
	})
}

// containerd 1.6 drops the header after a challenge, so a pod without a secret would be refused.
func TestValidHeaderWorksAtASlowRegistry(t *testing.T) {
	wait := func(r *http.Request) { // three such responses take over 15 s
		if trace := httptrace.ContextClientTrace(r.Context()); trace != nil {
			conn, _ := net.Pipe() // without a connection, the registry would count as unreachable
			trace.GotConn(httptrace.GotConnInfo{Conn: conn})
		}
		select {
		case <-time.After(5500 * time.Millisecond):
		case <-r.Context().Done():
		}
	}
	synctest.Test(t, func(t *testing.T) {
		w, robot := newWorld(t, Config{}), basic("robot:secret")
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		w.addImage(repo, "latest", 10)
		w.addImage(repo, "next", 20)
		repo.login(basic("pod:secret"))
		wantStatus(t, w.asContainerd(t, "HEAD", "manifests/latest", basic("pod:secret")), 200)
		repo.login("") // the hooks below ask for a token instead
		time.Sleep(time.Hour)
		w.origin.Intercept(origintest.Manifests, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if r.Header.Get("Authorization") == "Bearer robot" {
				next.ServeHTTP(w, r)
				return
			}
			wait(r)
			w.Header().Set("Www-Authenticate", `Bearer realm="https://h.example/token"`)
			w.WriteHeader(http.StatusUnauthorized)
		})
		w.origin.Intercept(origintest.Others, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
			if r.Header.Get("Authorization") == robot {
				_, _ = w.Write([]byte(`{"token":"robot"}`))
				return
			}
			wait(r)
			_, _ = w.Write([]byte(`{"token":"anonymous"}`))
		})
		wantStatus(t, w.asPod(t, "HEAD", "/v2/team/app/manifests/next?ns=h.example", robot, ""), 200)
	})
}

// containerd 2.1 sends the header with its request for a token, so the token holds that login.
func TestOutdatedLoginHeaderIsHeldBackInTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, old, secret := newWorld(t, Config{}), basic("robot:old"), basic("pod:secret")
		defer w.Close()
		w.addImage(w.origin.repo("h.example", "team/app"), "latest", 10)
		var sent atomic.Int64
		w.origin.Intercept(origintest.Manifests, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			switch r.Header.Get("Authorization") {
			case secret:
				next.ServeHTTP(w, r)
				return
			case old:
				sent.Add(1)
			}
			w.Header().Set("Www-Authenticate", `Basic realm="registry"`)
			w.WriteHeader(http.StatusUnauthorized)
		})
		for i := range 10 {
			rec := w.asPod(t, "HEAD", "/v2/private/app"+itoa(i)+"/manifests/v1?ns=h.example", old, old)
			wantStatus(t, rec, 401)
			if got := rec.Header().Get("Www-Authenticate"); !strings.Contains(got, "insufficient_scope") {
				t.Errorf("containerd would repeat its request after the challenge %s", got)
			}
		}
		if got := sent.Load(); got != 2*maxHeaderRefusals { // a refused HEAD is repeated as a GET
			t.Errorf("the password was sent %d times, want %d", got, 2*maxHeaderRefusals)
		}
		wantStatus(t, w.asPod(t, "HEAD", latestByName, old, secret), 200)
	})
}

// containerd 1.6 and 2.4 offer a pull's own secret in a POST, before they get a token with a GET.
func TestPullSecretThatEqualsAPausedHeaderIsNotHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, robot := newWorld(t, Config{}), basic("robot:secret")
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		w.addImage(repo, "latest", 10)
		repo.login(robot)
		for i := range maxHeaderRefusals { // the robot was disabled for a while
			ref := oci.Ref{Registry: "h.example", Repository: "private/app" + itoa(i)}
			w.pauses.note(caller{Ref: ref, Auth: robot}, oci.ErrBadCredentials)
		}
		offer := func(password string) {
			form := strings.NewReader("grant_type=password&username=robot&password=" + password)
			post, rec := httptest.NewRequest("POST", tokenPath+"?ns=h.example", form), httptest.NewRecorder()
			post.Header.Set("User-Agent", "containerd/2.1")
			post.Header.Set("Authorization", robot)
			w.ServeHTTP(rec, post)
			wantStatus(t, rec, 405)
		}
		offer("another")
		wantStatus(t, w.asPod(t, "HEAD", latestByName, robot, robot), 401)
		offer("secret")
		wantStatus(t, w.asPod(t, "HEAD", latestByName, robot, robot), 200)
	})
}

func TestSealedLoginLastsAndWorksOnlyAtItsNodeAndRegistry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, otherNode, login := newWorld(t, Config{}), newWorld(t, Config{}), basic("robot:secret")
		defer w.Close()
		defer otherNode.Close()
		sealed := "Bearer " + w.token(t, `Bearer realm="/v2/token?ns=h.example&seal=true",scope="repository:any/image:pull"`, login)
		time.Sleep(2 * tokenLife)
		pull := func(node *world, registry string) *httptest.ResponseRecorder {
			repo := node.origin.repo(registry, "team/app")
			node.addImage(repo, "latest", 10)
			repo.login(login)
			return node.do("HEAD", "/v2/team/app/manifests/latest?ns="+registry, "User-Agent", dockerAgent, "Authorization", sealed)
		}
		wantStatus(t, pull(w, "h.example"), 200)
		wantStatus(t, pull(w, "other.example"), 401)
		wantStatus(t, pull(otherNode, "h.example"), 401)
	})
}
