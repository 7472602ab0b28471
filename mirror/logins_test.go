package mirror

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/mirror/names/grants"
	"github.com/meshd-project/meshd/mirror/names/grants/grantstest"
	"github.com/meshd-project/meshd/mirror/origin"
)

// loginWorld has private images in several registries, and the web site example.com.
type loginWorld struct {
	*world
	t           *testing.T
	credentials string
}

// newLoginWorld returns a world in which each registry accepts the same credentials.
func newLoginWorld(t *testing.T, cfg Config, credentials string) loginWorld {
	w := loginWorld{newWorld(t, cfg, origin.Registry{Host: "listed.example", URL: "https://listed.example"}), t, credentials}
	w.origin.sites = []string{"example.com"}
	for _, host := range []string{"h.example", "h.example:5000", "stranger.example", "listed.example", "docker.io"} {
		repo := w.origin.repo(host, "team/app")
		repo.login(basic(credentials))
		w.addImage(repo, "latest", 10)
	}
	return w
}

// bearer returns the Authorization with a token for some actions in a registry's repository.
func (w loginWorld) bearer(registry, actions, login string) string {
	challenge := `Bearer realm="/v2/token",scope="repository:` + registry + `/team/app:` + actions + `"`
	return "Bearer " + w.token(w.t, challenge, login)
}

func (w loginWorld) pull(registry, login string) int {
	return w.do("GET", "/v2/"+registry+"/team/app/manifests/latest", "Authorization", w.bearer(registry, "pull", login)).Code
}

// gotLogin reports whether a registry has got any credentials.
func (w loginWorld) gotLogin(registry string) bool {
	w.origin.mu.Lock()
	defer w.origin.mu.Unlock()
	all := slices.Concat(w.origin.requests, w.origin.heads)
	for _, p := range w.origin.pushes {
		all = append(all, p.Request)
	}
	return slices.ContainsFunc(all, func(q origin.Request) bool { return q.Registry == registry && q.Authorization != "" })
}

// loginUses returns the ways in which a client sends a login to the node. Each returns the status.
func loginUses() map[string]func(w loginWorld, registry, login string) int {
	return map[string]func(loginWorld, string, string) int{
		"pull": loginWorld.pull,
		"push": func(w loginWorld, registry, login string) int {
			w.origin.pushHook = w.acceptPush
			return w.do("POST", "/v2/"+registry+"/team/app/blobs/uploads/", "Authorization", w.bearer(registry, "pull,push", login)).Code
		},
		"BuildKit": func(w loginWorld, registry, login string) int {
			return w.sendPassword(registry, login, "buildkit/v0.33")
		},
		"curl": func(w loginWorld, registry, login string) int {
			w.sendPassword(registry, "", "curl/8")
			return w.sendPassword(registry, login, "curl/8")
		},
	}
}

func (w loginWorld) acceptPush(q origin.Request, body []byte) (*http.Response, error) {
	if q.Authorization != basic(w.credentials) {
		return answerWith(http.StatusUnauthorized, "Www-Authenticate", `Basic realm="team"`)(q, body)
	}
	return answerWith(http.StatusOK)(q, body)
}

func (w loginWorld) sendPassword(registry, login, agent string) int {
	r := httptest.NewRequest("GET", "/v2/"+registry+"/team/app/manifests/latest", nil)
	r.Host = "127.0.0.1:65001"
	r.Header.Set("Authorization", login)
	r.Header.Set("User-Agent", agent)
	rec := httptest.NewRecorder()
	w.ServeHTTP(rec, r)
	return rec.Code
}

func TestNamedLoginGoesOnlyToItsRegistry(t *testing.T) {
	for _, row := range []struct{ name, user, suffix, registry string }{
		{"plain", "me", "h.example", "h.example"},
		{"capitals", "me", "H.Example", "h.example"},
		{"e-mail address", "ann@example.com", "h.example", "h.example"},
		{"robot", "robot$team+ci", "h.example", "h.example"},
		{"port", "me", "h.example.port-5000", "h.example:5000"},
	} {
		for way, use := range loginUses() {
			t.Run(row.name+", "+way, func(t *testing.T) {
				const password = ":p@ss:word"
				w := newLoginWorld(t, Config{}, row.user+password)
				login := basic(row.user + "@" + row.suffix + password)
				useElsewhere := func() {
					for _, other := range []string{"stranger.example", "listed.example", "docker.io"} {
						use(w, other, login)
						if w.gotLogin(other) {
							t.Fatalf("%s got the login", other)
						}
					}
				}
				useElsewhere()
				if status := use(w, row.registry, login); status != 200 {
					t.Fatalf("status %d", status)
				}
				useElsewhere()
			})
		}
	}
}

func TestLoginBelongsToTheFirstRegistryAfterACrash(t *testing.T) {
	for _, credentials := range []string{"me:secret", "ann@example.com:secret", "robot$team+ci:secret"} {
		for way, use := range loginUses() {
			t.Run(credentials+", "+way, func(t *testing.T) {
				cfg := Config{LoginsFile: filepath.Join(t.TempDir(), "logins"), LoginsKey: []byte("key"), DefaultRegistry: "stranger.example"}
				login := basic(credentials)
				if status := use(newLoginWorld(t, cfg, credentials), "h.example", login); status != 200 {
					t.Fatalf("status %d", status)
				}
				w := newLoginWorld(t, cfg, credentials) // the first mirror was not closed
				for registry, want := range map[string]bool{"h.example": true, "listed.example": true, "stranger.example": false, "docker.io": false} {
					use(w, registry, login)
					if got := w.gotLogin(registry); got != want {
						t.Errorf("%s got the login: %t", registry, got)
					}
				}
				if w.gotLogin("example.com") {
					t.Error("the domain of the e-mail address got the login")
				}
			})
		}
	}
}

func TestLoginThatNamesDockerHubNeedsNoRegistryInThePath(t *testing.T) {
	w := newLoginWorld(t, Config{}, "me:secret")
	wantStatus(t, w.do("GET", "/v2/team/app/manifests/latest", "Authorization", w.bearer("docker.io", "pull", basic("me@docker.io:secret"))), 200)
}

func TestPasswordThatARegistryIgnoresIsNotSaved(t *testing.T) {
	w := newLoginWorld(t, Config{}, "me:secret")
	w.origin.repo("h.example", "team/app").login("")
	w.pull("h.example", basic("made:up"))
	w.sendPassword("h.example", basic("made:up"), "curl/8")
	if w.logins.owners.has("h.example") {
		t.Error("the login was saved")
	}
}

func TestMadeUpLoginsDoNotPushOutRealOnes(t *testing.T) {
	l := newWorld(t, Config{Grants: grants.Config{SlowHash: grantstest.QuickHash}}).logins
	l.hashes.budget.SetLimit(rate.Inf)
	l.Accepted("real", "h.example")
	for i := range maxOwnedLogins * 3 / 4 {
		l.Accepted(fmt.Sprint("made-up ", i), fmt.Sprintf("evil.example:%d", 1+i%(2*maxOwners)))
		l.Accepted(fmt.Sprint("more ", i), "evil.example:1")
	}
	hash, _ := l.hashes.of("real")
	if owner := l.owners.of(hash); owner != "h.example" {
		t.Errorf("the owner is %q", owner)
	}
	if len(l.owners.logins) != maxOwnedLogins || len(l.owners.counts) != maxOwners {
		t.Errorf("%d logins of %d registries", len(l.owners.logins), len(l.owners.counts))
	}
	if l.objection(t.Context(), basic("me:secret"), "new.example") == "" {
		t.Error("a registry gets a login although the node could not remember that")
	}
	if reason := l.objection(t.Context(), basic("me@new.example:secret"), "new.example"); reason != "" {
		t.Errorf("a login that names its registry is not used: %s", reason)
	}
}

func TestLoginsFileHasSlowHashesThatNeedItsKey(t *testing.T) {
	cfg := Config{LoginsFile: filepath.Join(t.TempDir(), "logins"), LoginsKey: []byte("key")}
	login := basic("me:secret")
	newLoginWorld(t, cfg, "me:secret").pull("h.example", login)
	slow := grants.Config{}.HashSlowly([]byte(login), cfg.LoginsKey)
	want := `{"h.example":["` + hex.EncodeToString(slow[:16]) + `"]}`
	if text, err := os.ReadFile(cfg.LoginsFile); err != nil || strings.TrimSpace(string(text)) != want {
		t.Errorf("%s, %v", text, err)
	}
}

func TestMadeUpLoginsCostFewHashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hashed, running atomic.Int32
		slowHash := func(secret, salt []byte) grants.Hash {
			hashed.Add(1)
			if running.Add(1) > 1 {
				t.Error("two hashes are computed at once")
			}
			defer running.Add(-1)
			time.Sleep(time.Microsecond)
			return grantstest.QuickHash(secret, salt)
		}
		w := newWorld(t, Config{Grants: grants.Config{SlowHash: slowHash}})
		defer w.Close()
		maySend := func(credentials string) bool {
			return w.logins.objection(t.Context(), basic(credentials), "h.example") == ""
		}
		var all sync.WaitGroup
		for i := range 4 * loginHashBurst {
			maySend("me:secret")
			all.Go(func() { maySend(fmt.Sprint("made:up", i/2)) })
		}
		all.Wait()
		if maySend("new:secret") || !maySend("me:secret") || !maySend("new@h.example:secret") {
			t.Error("without a budget, only known logins and those that name their registry may be sent")
		}
		if n := hashed.Load(); n != loginHashBurst {
			t.Errorf("%d hashes", n)
		}
		time.Sleep(time.Second)
		if !maySend("new:secret") {
			t.Error("the budget does not recover")
		}
	})
}

func TestLoginIsNotSentIfItsHashIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLoginWorld(t, Config{}, "me:secret")
		defer w.Close()
		w.logins.hashes.turn <- struct{}{}
		if status := w.pull("h.example", basic("me:secret")); status != 401 || w.gotLogin("h.example") {
			t.Errorf("status %d; the registry got the login: %t", status, w.gotLogin("h.example"))
		}
	})
}
