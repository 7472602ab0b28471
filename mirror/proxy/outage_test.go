package proxy

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
)

type testAccess struct {
	refused, renewed atomic.Value
	limited          atomic.Bool
}

func (a *testAccess) LimitedWithoutLogin(oci.Ref) bool { return a.limited.Load() }

func (*testAccess) Away(oci.Ref) bool            { return false }
func (a *testAccess) NoteRefusal(c names.Caller) { a.refused.Store(c) }
func (a *testAccess) NoteToken(c names.Caller)   { a.renewed.Store(c.Auth) }

// testLogins is the part of testOrigin that deals with logins.
type testLogins struct {
	adopted             atomic.Value // as an Authorization header
	revoked, noDatabase atomic.Bool
	tests               atomic.Int64
	client              atomic.Pointer[origin.Client] // if set, it tests the passwords
}

func (l *testLogins) AdoptToken(_ oci.Ref, _, token string, _ time.Duration) {
	l.adopted.Store("Bearer " + token)
}

func (l *testLogins) RefusesAllLogins(context.Context, string) bool { return l.noDatabase.Load() }

func (l *testLogins) AcceptsLogin(ctx context.Context, registry, login string) bool {
	l.tests.Add(1)
	if c := l.client.Load(); c != nil {
		return c.AcceptsLogin(ctx, registry, login)
	}
	return !l.revoked.Load()
}

const (
	goodLogin  = "Basic YTpi" // a:b
	wrongLogin = "Basic YTpj"
	registryV2 = "https://harbor.example/v2/"
	privateTag = registryV2 + "a/manifests/v1"
	pullScope  = "?scope=repository:a:pull"
)

// loginWorld has a registry that issues a new token each time, and a mirror that serves only the
// credentials in accepted.
type loginWorld struct {
	*world
	t           *testing.T
	http        *http.Client
	agent       string
	down, oauth atomic.Bool
	accepted    atomic.Value
}

func newLoginWorld(t *testing.T, tokensElsewhere bool) *loginWorld {
	l := &loginWorld{t: t}
	l.accepted.Store(goodLogin)
	realm := "https://harbor.example/token"
	registry := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case mirror.HasOwnToken(r.Header):
			t.Error("the registry got a token of the proxy")
		case l.down.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.Method == http.MethodPost && !l.oauth.Load():
			w.WriteHeader(http.StatusMethodNotAllowed)
		case r.URL.Path != "/token", r.Header.Get("Authorization") == wrongLogin, strings.Contains(r.URL.RawQuery, "typo"):
			w.Header().Set(challengeHeader, `Bearer realm="`+realm+`"`)
			w.WriteHeader(http.StatusUnauthorized)
		default:
			fmt.Fprintf(w, `{"token":%q,"expires_in":1800}`, rand.Text())
		}
	})
	server := httptest.NewUnstartedServer(registry)
	if tokensElsewhere {
		realm = "http://" + server.Listener.Addr().String() + "/token"
	}
	server.Start()
	l.world = newWorld(t, Config{Proxied: func() []string { return []string{"harbor.example"} }}, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/missing") {
			w.WriteHeader(http.StatusNotFound)
		} else if r.Header.Get("Authorization") != l.accepted.Load() {
			w.WriteHeader(http.StatusUnauthorized)
		} else if mirror.HasPushToken(r) {
			w.WriteHeader(http.StatusAccepted)
		}
	}, server, nil)
	l.http = l.client(t, nil)
	return l
}

// ask sends a GET, or a POST if there is a form. It returns the header of the response, and its
// token as an Authorization.
func (l *loginWorld) ask(url, auth, form string, want int) (http.Header, string) {
	l.t.Helper()
	r, _ := http.NewRequestWithContext(l.t.Context(), http.MethodGet, url, strings.NewReader(form))
	if form != "" {
		r.Method = http.MethodPost
	}
	r.Header.Set("Authorization", auth)
	r.Header.Set("User-Agent", l.agent)
	resp, err := l.http.Do(r)
	if err != nil {
		l.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != want {
		l.t.Fatalf("%s with %q: %s %s, want %d", url, auth, resp.Status, body, want)
	}
	var issued struct{ Token string }
	_ = json.Unmarshal(body, &issued)
	return resp.Header, "Bearer " + issued.Token
}

func (l *loginWorld) realm() string {
	h, _ := l.ask(registryV2, "", "", 401)
	return origin.TokenRealm(h)
}

func TestTokenStandsForItsLogin(t *testing.T) {
	for name, elsewhere := range map[string]bool{"one host": false, "token server elsewhere": true} {
		t.Run(name, func(t *testing.T) {
			l := newLoginWorld(t, elsewhere)
			l.oauth.Store(true)
			for _, down := range []bool{true, false, true} { // at first no challenge is known
				l.down.Store(down)
				_, token := l.ask(l.realm()+pullScope, goodLogin, "", 200)
				l.ask(privateTag, token, "", 200)
				l.ask(registryV2+"other/manifests/v1", token, "", 401)
				_, token = l.ask(l.realm(), "", "grant_type=password&username=a&password=b&scope=repository:a:pull", 200)
				l.ask(privateTag, token, "", 200)
				_, token = l.ask(l.realm()+pullScope, "", "", 200)
				l.ask(privateTag, token, "", 401)
				if down {
					_, token = l.ask(l.realm()+pullScope, wrongLogin, "", 200)
					l.ask(privateTag, token, "", 401)
					l.ask(l.realm(), goodLogin, "", 503)
					l.ask(l.realm()+pullScope+",push", goodLogin, "", 503)
				}
			}
		})
	}
}

func TestMirrorHearsThatATokenIsForAPush(t *testing.T) {
	l := newLoginWorld(t, false)
	l.oauth.Store(true)
	for _, form := range []string{"", "grant_type=refresh_token&refresh_token=x&scope=repository:a:pull,push"} {
		_, token := l.ask(l.realm()+pullScope+",push", goodLogin, form, 200)
		l.accepted.Store(token)
		l.ask(privateTag, token, "", http.StatusAccepted)
	}
}

func TestMirrorHearsOfARefusedPassword(t *testing.T) {
	l := newLoginWorld(t, false)
	l.ask(l.realm()+pullScope, wrongLogin, "", 401)
	want := names.Caller{Ref: oci.Ref{Registry: "harbor.example"}, Auth: wrongLogin}
	if got := l.access.refused.Load(); got != want {
		t.Errorf("got %v", got)
	}
}

// Without its database, Harbor refuses each "docker login".
func TestLoginThatFailsInAnOutageEndsNothing(t *testing.T) {
	l := newLoginWorld(t, false)
	l.logins.noDatabase.Store(true)
	l.ask(l.realm(), wrongLogin, "", 401)
	if got := l.access.refused.Load(); got != nil {
		t.Errorf("the mirror has heard of a refusal to %v", got)
	}
}

func TestClientsTokenServesIfItsLoginDoesNot(t *testing.T) {
	l := newLoginWorld(t, false)
	_, token := l.ask(l.realm()+pullScope, goodLogin, "", 200)
	l.accepted.Store(token)
	l.ask(privateTag, token, "", 200)
}

func TestChallengesForBuildKit(t *testing.T) {
	const registrys = `Bearer realm="https://harbor.example/token"`
	for _, row := range []struct {
		name, auth, want string
		oauth, down      bool
	}{
		{name: "only passwords", want: basicChallenge},
		{name: "identity tokens", oauth: true, want: registrys},
		{name: "outage", oauth: true, down: true, want: basicChallenge},
		{name: "password refused", auth: wrongLogin, want: registrys + `,error="invalid_token"`},
	} {
		l := newLoginWorld(t, false)
		l.agent = "buildkit/v0.33"
		l.oauth.Store(row.oauth)
		l.down.Store(row.down)
		if h, _ := l.ask(privateTag, row.auth, "", 401); h.Get(challengeHeader) != row.want {
			t.Errorf("%s: got %s", row.name, h.Get(challengeHeader))
		}
	}
}

func TestSilenceIsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		}
		resp, err := try(silent, httptest.NewRequest(http.MethodGet, registryV2, nil), shortTimeout) //nolint:bodyclose // there is none
		if resp != nil || err != nil {
			t.Errorf("got %v, %v", resp, err)
		}
	})
}

func TestExpiredTokenHasNoLogin(t *testing.T) {
	all := newTokens()
	key := all.key(oci.Ref{}, "Bearer x")
	all.add(key, goodLogin, -time.Second)
	if _, ok := all.login(key); ok {
		t.Error("it has one")
	}
}

func TestNodeUsesTheNewestTokenOfALogin(t *testing.T) {
	l := newLoginWorld(t, false)
	_, token := l.ask(l.realm()+pullScope, goodLogin, "", 200)
	if got := l.logins.adopted.Load(); got != token || l.access.renewed.Load() != goodLogin {
		t.Errorf("adopted %v, renewed %v", got, l.access.renewed.Load())
	}
	l.down.Store(true)
	l.ask(l.realm()+pullScope, goodLogin, "", 200)
	if got := l.logins.adopted.Load(); got != "Bearer " {
		t.Errorf("in an outage: adopted %v", got)
	}
}

func TestMistypedNameEndsOnlyItsRepository(t *testing.T) {
	l := newLoginWorld(t, false)
	l.ask(l.realm()+pullScope, goodLogin, "", 200)
	for _, want := range []string{"typo", "", ""} {
		l.ask(l.realm()+"?scope=repository:typo:pull", goodLogin, "", 401)
		if got := l.access.refused.Load().(names.Caller).Ref.Repository; got != want {
			t.Errorf("refused %q, want %q", got, want)
		}
		l.logins.revoked.Store(true)
	}
	if got := l.logins.tests.Load(); got != 2 {
		t.Errorf("%d tests of the password, want one before it was revoked and one after", got)
	}
}

// repairableAccount is a registry with a token server that refuses every password until repaired is set.
type repairableAccount struct{ repaired atomic.Bool }

func (a *repairableAccount) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if r.Header.Get("Authorization") == "" || !a.repaired.Load() {
		w.Header().Set(challengeHeader, `Bearer realm="https://harbor.example/token"`)
		w.WriteHeader(http.StatusUnauthorized)
	}
	fmt.Fprint(w, `{"token":"good"}`)
	return w.Result(), nil
}

func TestMistypedNameEndsOnlyItsRepositoryWhileTheNodePausesThatPassword(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte("a:b"), 0o600); err != nil {
		t.Fatal(err)
	}
	account := new(repairableAccount)
	c, err := origin.New(origin.Config{Transport: account, Registries: []origin.Registry{{Host: "harbor.example", Credentials: file}}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	own, _ := c.Authorization(t.Context(), "harbor.example")
	list := origin.Request{Ref: oci.Ref{Registry: "harbor.example", Repository: "a"}, Path: "tags/list", Authorization: own}
	if resp, err := c.Do(t.Context(), list); err == nil {
		resp.Body.Close()
		t.Fatal("the registry accepts the node's password")
	}
	account.repaired.Store(true)

	l := newLoginWorld(t, false)
	l.logins.client.Store(c)
	l.ask(l.realm()+pullScope, goodLogin, "", 200)
	l.ask(l.realm()+"?scope=repository:typo:pull", goodLogin, "", 401)
	if got := l.access.refused.Load().(names.Caller).Ref.Repository; got != "typo" {
		t.Errorf("refused %q, want only typo", got)
	}
}

func TestAnonymousErrorHidesNoChallenge(t *testing.T) {
	for _, row := range []struct {
		name, path             string
		mirror, registry, want int
	}{
		{"hidden", "manifests/v1", 404, 401, 401},
		{"forbidden", "manifests/v1", 403, 401, 401},
		{"no anonymous tokens", "manifests/v1", 502, 401, 401},
		{"open registry", "manifests/v1", 502, 200, 502},
		{"outage", "manifests/v1", 404, 503, 404},
		{"no signature", "manifests/sha256-0.sig", 404, 401, 404},
	} {
		registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(row.registry) }))
		w := newWorld(t, Config{}, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(row.mirror) }, registry, nil)
		t.Run(row.name, func(t *testing.T) {
			l := &loginWorld{t: t, http: w.client(t, nil)}
			l.ask(registryV2+"a/"+row.path, "", "", row.want)
		})
	}
}

// slowTokens is a token server that needs a second more than shortTimeout.
type slowTokens struct{}

func (slowTokens) RoundTrip(*http.Request) (*http.Response, error) {
	time.Sleep(shortTimeout + time.Second)
	return ownResponse(http.StatusOK, `{"token":"slow"}`), nil
}

func TestSlowTokenIsAwaitedAfterAChallenge(t *testing.T) {
	w := newWorld(t, Config{}, nil, nil, nil)
	synctest.Test(t, func(t *testing.T) {
		x := relay{Proxy: w.proxy, transport: slowTokens{}}
		server := x.tokenServerIn(http.Header{challengeHeader: {`Bearer realm="https://harbor.example/token"`}})
		for _, want := range []string{"Bearer slow", "Bearer "} {
			resp, err := x.token(httptest.NewRequest(http.MethodGet, "/token"+pullScope, nil), server)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if got := w.logins.adopted.Load(); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}

func TestBuildNeedsNoPasswordToHearItsError(t *testing.T) {
	for tag, limited := range map[string]bool{"missing": false, "v1": true} {
		l := newLoginWorld(t, false)
		l.agent = "buildkit/v0.33"
		l.access.limited.Store(limited)
		if h, _ := l.ask(registryV2+"a/manifests/"+tag, "", "", 401); origin.TokenRealm(h) == "" {
			t.Errorf("%s: got %s", tag, h.Get(challengeHeader))
		}
	}
}
