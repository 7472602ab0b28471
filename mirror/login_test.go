package mirror

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// basic returns the Authorization header for USER:PASSWORD.
func basic(userPass string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(userPass))
}

// token gets a token like a client that received this challenge.
func (w *world) token(t *testing.T, challenge, auth string) string {
	t.Helper()
	rest, ok := strings.CutPrefix(challenge, `Bearer realm="`)
	realm, rest, ok2 := strings.Cut(rest, `"`)
	u, err := url.Parse(realm)
	if !ok || !ok2 || err != nil || strings.Contains(challenge, "Basic") {
		t.Fatalf("challenge %q", challenge)
	}
	q := u.Query()
	for _, name := range []string{"service", "scope"} {
		if _, v, ok := strings.Cut(rest, name+`="`); ok {
			v, _, _ = strings.Cut(v, `"`)
			q.Set(name, v)
		}
	}
	rec := w.do("GET", u.Path+"?"+q.Encode(), "Authorization", auth)
	wantStatus(t, rec, 200)
	var answer struct {
		Token     string    `json:"token"`
		Access    string    `json:"access_token"`
		ExpiresIn int       `json:"expires_in"`
		IssuedAt  time.Time `json:"issued_at"`
	}
	err = json.Unmarshal(rec.Body.Bytes(), &answer)
	if err != nil || answer.Token == "" || answer.Access != answer.Token || answer.ExpiresIn != 300 || answer.IssuedAt.IsZero() ||
		rec.Header().Get("Cache-Control") != "no-store" {
		t.Fatalf("%v, %s", err, rec.Body)
	}
	return answer.Token
}

// TestBaseAsksForAToken: /v2/ sends every client to the token endpoint, and accepts the token that
// it gets there.
func TestBaseAsksForAToken(t *testing.T) {
	w := newWorld(t, Config{})
	for _, auth := range []string{"", "Basic Og==", basic("me:secret")} {
		rec := w.do("GET", "/v2/", "Authorization", strings.Replace(auth, basic("me:secret"), "", 1))
		wantStatus(t, rec, 401)
		challenges := rec.Header().Values("Www-Authenticate")
		if len(challenges) != 1 || challenges[0] != `Bearer realm="http://example.com/v2/token",service="meshd"` || codeOf(rec.Body.Bytes()) != codeUnauthorized {
			t.Fatalf("%q %s", challenges, rec.Body)
		}
		token := w.token(t, challenges[0], auth)
		wantStatus(t, w.do("GET", "/v2/", "Authorization", "Bearer "+token), 200)
		wantStatus(t, w.do("HEAD", "/v2/", "Authorization", "bearer "+token), 200)
	}
	if rec := w.do("HEAD", "/v2/"); rec.Code != 401 || rec.Body.Len() != 0 {
		t.Fatalf("HEAD: %d, %d bytes", rec.Code, rec.Body.Len())
	}
	if s := w.Stats(); s.Tokens != 3 || s.Failures != 0 {
		t.Fatalf("%+v", s)
	}
}

func TestChallengeHasTheClientsAddressOfTheMirror(t *testing.T) {
	w := newWorld(t, Config{})
	for host, want := range map[string]string{
		"127.0.0.1:65001": "127.0.0.1:65001", "localhost:65001": "localhost:65001", "[::1]:65001": "[::1]:65001",
		`x",realm="http://evil.example`: "localhost", "": "localhost", "a b": "localhost", strings.Repeat("a", 300): "localhost",
	} {
		r, _ := http.NewRequest("GET", "/v2/", nil)
		r.Host = host
		if got := challenge(r, request{}, nil); got != `Bearer realm="http://`+want+`/v2/token",service="meshd"` {
			t.Errorf("%q: %s", host, got)
		}
	}
	rec := w.do("GET", "/v2/app/tags/list?ns=h.example", "Authorization", "Bearer meshd.foreign")
	wantStatus(t, rec, 401)
	if got := rec.Header().Get("Www-Authenticate"); got != `Bearer realm="http://example.com/v2/token?ns=h.example",service="meshd",scope="repository:app:pull",error="invalid_token"` {
		t.Errorf("with ns: %s", got)
	}
}

func TestTokenRequests(t *testing.T) {
	w := newWorld(t, Config{})
	for _, c := range []struct {
		name, query, auth string
		status            int
	}{
		{"nothing", "", "", 200},
		{"docker's", "?account=me&client_id=docker&offline_token=true&service=meshd&scope=repository%3Aghcr.io%2Fa%2Fb%3Apull", basic("me:secret"), 200},
		{"registry with a port", "?scope=repository:h.example:5000/a:pull,push", basic("me:secret"), 200},
		{"other kinds of scopes", "?scope=registry:catalog:*&scope=x", basic("me:secret"), 200},
		{"one registry twice", "?scope=repository:a/b:pull+repository:docker.io/c:pull", "", 200},
		{"two registries", "?scope=repository:a/b:pull&scope=repository:ghcr.io/a:pull", "", 400},
		{"push with a layer from another registry", "?scope=repository:a/b:pull,push&scope=repository:ghcr.io/a:pull", "", 200},
		{"push to two registries", "?scope=repository:a/b:pull,push&scope=repository:ghcr.io/a:push", "", 400},
		{"bad name", "?scope=repository:A/B:pull", "", 400},
		{"nine scopes", "?" + strings.Repeat("scope=repository:a:pull&", 9), "", 400},
		{"two ns", "?ns=a.b&ns=c.d", "", 400},
		{"Bearer", "", "Bearer x", 401},
		{"no colon", "", basic("secret"), 401},
		{"no base64", "", "Basic %%", 401},
		{"long", "", basic("me:" + strings.Repeat("x", maxLogin)), 401},
	} {
		t.Run(c.name, func(t *testing.T) {
			rec := w.do("GET", tokenPath+c.query, "Authorization", c.auth)
			wantStatus(t, rec, c.status)
			if c.status != 200 && codeOf(rec.Body.Bytes()) == "" {
				t.Errorf("%s", rec.Body)
			}
		})
	}
	wantStatus(t, w.do("POST", tokenPath), 405) // containerd and docker fall back to GET
	if do, heads := w.origin.asked(); do+heads != 0 {
		t.Error("an origin was asked")
	}
}

// login adds a private repository that "me:secret" opens, and returns the token of a client that
// logged in with it.
func login(t *testing.T, w *world) (img image, token string) {
	t.Helper()
	repo := w.origin.repo("h.example", "team/app")
	repo.login(basic("me:secret"))
	img = w.addImage(repo, "latest", 1000)
	rec := w.do("GET", appPath+"manifests/latest", "Authorization", "Bearer meshd.old")
	wantStatus(t, rec, 401)
	return img, "Bearer " + w.token(t, rec.Header().Get("Www-Authenticate"), basic("me:secret"))
}

// TestLoginByPath: after a docker login to the mirror, a client can pull a private image by a path
// that names the registry. The registry gets the login, never the token.
func TestLoginByPath(t *testing.T) {
	w := newWorld(t, Config{})
	img, token := login(t, w)
	for _, target := range []string{"manifests/latest", "blobs/" + img.layer.String()} {
		wantStatus(t, w.do("GET", appPath+target, "Authorization", token), 200)
		wantStatus(t, w.do("GET", appPath+target), 401)
	}
	for _, r := range w.origin.requests {
		if strings.Contains(r.Authorization, "Bearer") {
			t.Errorf("the registry got %q", r.Authorization)
		}
	}
	if want := w.mesh.wants[0]; want.Authorization != basic("me:secret") || w.origin.anonymous() != 0 {
		t.Errorf("the mesh was told %q; asked %d times whether the repository is public, after a refusal", want.Authorization, w.origin.anonymous())
	}
}

// TestPublicImageIsPulledWithoutLogin: the mirror does not use the login in a client's token for a
// public repository.
func TestPublicImageIsPulledWithoutLogin(t *testing.T) {
	w := newWorld(t, Config{})
	img, token := login(t, w)
	w.origin.repo("h.example", "team/app").login("")
	w.origin.mu.Lock()
	w.origin.requests = nil
	w.origin.mu.Unlock()
	w.forgetAnswers()
	wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", token), 200)
	wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", token), 200)
	if len(w.origin.requests) != 1 || w.origin.last().Authorization != "" || w.mesh.wants[0].Authorization != "" {
		t.Errorf("%d questions, the last with %q", len(w.origin.requests), w.origin.last().Authorization)
	}
}

// TestAnonymousTokenSurvivesARestart: a client without a login goes on with its pull at the next
// process, and at another node.
func TestAnonymousTokenSurvivesARestart(t *testing.T) {
	rec := newWorld(t, Config{}).do("GET", "/v2/")
	token := newWorld(t, Config{}).token(t, rec.Header().Get("Www-Authenticate"), "")
	w := newWorld(t, Config{})
	img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
	wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", "Bearer "+token), 200)
}

func TestInvalidTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		_, token := login(t, w)
		do, heads := w.origin.asked()
		for name, c := range map[string]struct{ path, token string }{
			"tampered":                 {appPath, token[:len(token)-2] + "xx"},
			"foreign":                  {appPath, "Bearer " + newSealer(bytes.Repeat([]byte{9}, 32)).seal(tokenContent{expires: time.Now().Add(time.Hour)})},
			"for another registry":     {"/v2/other.example/team/app/", token},
			"for another registry, ns": {"/v2/h.example/team/app/", token},
		} {
			query := ""
			if strings.HasSuffix(name, "ns") {
				query = "?ns=other.example"
			}
			rec := w.do("GET", c.path+"manifests/latest"+query, "Authorization", c.token)
			if challenge := rec.Header().Get("Www-Authenticate"); rec.Code != 401 || !strings.Contains(challenge, `/v2/token`) || !strings.Contains(challenge, "scope=") {
				t.Errorf("%s: %d %s", name, rec.Code, challenge)
			}
		}
		wantStatus(t, w.do("GET", "/v2/", "Authorization", "Bearer of-somebody-else"), 401)
		wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", token), 200)
		synctest.Wait()
		// The valid token causes one question with the login, and two anonymous ones before it.
		if d, h := w.origin.asked(); d-do+h-heads != 3 {
			t.Errorf("%d questions for invalid tokens", d-do+h-heads-3)
		}
		time.Sleep(tokenLife)
		wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", token), 401)
	})
}

// TestTokenLastsForAPull: containerd 1.6 uses one token for a whole pull, also if that takes hours.
func TestTokenLastsForAPull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		img, token := login(t, w)
		wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", token), 200)
		time.Sleep(10 * time.Hour)
		wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", token), 200)
		if rec := w.do("POST", appPath+"blobs/uploads/", "Authorization", token); rec.Code == 401 {
			t.Errorf("a push is refused: %s", rec.Body)
		}
	})
}

// TestWrongPassword: if the registry refuses a login, the client gets a 401 with the mirror's
// challenge.
func TestWrongPassword(t *testing.T) {
	w := newWorld(t, Config{})
	_, token := login(t, w)
	w.origin.down = &fakeError{status: 401, header: http.Header{"Www-Authenticate": {`Basic realm="team"`}}}
	w.forgetAnswers()
	for _, auth := range []string{token, "", basic("me:wrong")} {
		rec := w.do("GET", appPath+"manifests/latest", "Authorization", auth)
		wantStatus(t, rec, 401)
		if c := rec.Header().Values("Www-Authenticate"); len(c) != 1 || !strings.HasPrefix(c[0], `Bearer realm="http://example.com/v2/token"`) {
			t.Errorf("%.10q: challenge %q", auth, c)
		}
	}
}

// TestChallengeIsAlwaysTheMirrors: the client gets the mirror's challenge, whatever the registry's
// is.
func TestChallengeIsAlwaysTheMirrors(t *testing.T) {
	bearer := `Bearer realm="https://auth.example/token",service="s"`
	for name, origin := range map[string][]string{
		"Bearer": {bearer}, "Basic": {`Basic realm="x"`}, "both": {bearer, `Basic realm="x"`}, "Negotiate": {"Negotiate"}, "none": nil,
	} {
		w := newWorld(t, Config{})
		w.origin.down = &fakeError{status: 401, header: http.Header{"Www-Authenticate": origin}}
		for _, auth := range []string{"", "Bearer of-the-registry", basic("me:secret")} {
			rec := w.do("GET", appPath+"manifests/latest", "Authorization", auth)
			want := `Bearer realm="http://example.com/v2/token",service="meshd",scope="repository:h.example/team/app:pull"`
			if got := rec.Header().Values("Www-Authenticate"); rec.Code != 401 || len(got) != 1 || got[0] != want {
				t.Errorf("%s: %d %q", name, rec.Code, got)
			}
		}
	}
}

// TestLoginIsUsedAfterARefusal: if the registry refuses an anonymous pull with 401, 403, 404 or
// 410, or limits it with 429, the mirror repeats it with the client's login. After other errors it
// does not.
func TestLoginIsUsedAfterARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for status, used := range map[int]bool{401: true, 403: true, 404: true, 410: true, 429: true, 400: false, 500: false, 503: false} {
			w := newWorld(t, Config{})
			img, token := login(t, w)
			w.origin.repo("h.example", "team/app").login("")
			w.origin.Intercept(origintest.Manifests, func(rw http.ResponseWriter, r *http.Request, next http.Handler) {
				if r.Header.Get("Authorization") == "" {
					rw.WriteHeader(status)
					return
				}
				next.ServeHTTP(rw, r)
			})
			rec := w.do("GET", appPath+"manifests/latest", "Authorization", token)
			if (rec.Code == 200) != used || used != strings.Contains(rec.Body.String(), img.layer.String()) {
				t.Errorf("anonymous %d, with the login %d", status, rec.Code)
			}
			synctest.Wait()
			sent := slices.ContainsFunc(w.origin.requests, func(q origin.Request) bool { return q.Authorization != "" })
			if sent != used {
				t.Errorf("anonymous %d, login sent: %v", status, sent)
			}
		}
	})
}

// TestLoginStaysWithItsRegistry: a registry that is not configured never gets a login that another
// registry has accepted.
func TestLoginStaysWithItsRegistry(t *testing.T) {
	w := newWorld(t, Config{}, origin.Registry{Host: "friend.example", URL: "https://friend.example"})
	_, token := login(t, w)
	wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", token), 200)
	for _, host := range []string{"evil.example", "friend.example"} {
		repo := w.origin.repo(host, "a")
		repo.login(basic("me:secret"))
		w.addImage(repo, "latest", 10)
	}
	for host, status := range map[string]int{"evil.example": 401, "friend.example": 200} {
		target := "/v2/" + host + "/a/manifests/latest"
		rec := w.do("GET", target, "Authorization", "Bearer meshd.old")
		token := "Bearer " + w.token(t, rec.Header().Get("Www-Authenticate"), basic("me:secret"))
		wantStatus(t, w.do("GET", target, "Authorization", token), status)
	}
	for _, r := range w.origin.requests {
		if r.Registry == "evil.example" && r.Authorization != "" {
			t.Errorf("evil.example got the login")
		}
	}
}

// TestLoginWithoutRegistryName: a default registry that the operator has chosen gets the login in a
// request that names no registry, unless another one has accepted it. Docker Hub gets it only from a
// dockerd that uses this mirror for Docker Hub, or if it has accepted that login before.
func TestLoginWithoutRegistryName(t *testing.T) {
	const docker = "docker/20.10.24 go/go1.19.8"
	for _, c := range []struct {
		name     string
		agent    string
		registry string // default registry
		// pulled is the path of an image that the client has pulled before with the same login.
		pulled string
		given  bool // the user has logged in at the mirror
		used   bool
	}{
		{"lazy puller", "containerd/1.6.20", "docker.io", "", false, false},
		{"lazy puller, accepted by the named registry", "containerd/1.6.20", "docker.io", "h.example/team/app", false, false},
		{"crane", "crane/0.22", "docker.io", "", true, false},
		{"crane, accepted by the default registry", "crane/0.22", "docker.io", "docker.io/team/app", true, true},
		{"dockerd in mirror mode", docker, "docker.io", "", false, true},
		{"dockerd in mirror mode for another registry", docker, "other.example", "", false, true},
		{"lazy puller, own default registry", "containerd/1.6.20", "other.example", "", false, true},
		{"crane, own default registry, accepted by another one", "crane/0.22", "other.example", "h.example/team/app", true, false},
		{"dockerd after a login at the mirror", docker, "docker.io", "", true, false},
		{"dockerd, accepted by another registry", docker, "docker.io", "h.example/team/app", true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t, Config{DefaultRegistry: c.registry})
			for _, host := range []string{c.registry, "h.example"} {
				repo := w.origin.repo(host, "team/app")
				repo.login(basic("me:secret"))
				w.addImage(repo, "latest", 10)
			}
			if c.given {
				wantStatus(t, w.do("GET", tokenPath+"?service=meshd", "Authorization", basic("me:secret")), 200)
			}
			pull := func(name string) int {
				target := "/v2/" + name + "/manifests/latest"
				rec := w.do("GET", target, "Authorization", "Bearer meshd.old", "User-Agent", c.agent)
				token := "Bearer " + w.token(t, rec.Header().Get("Www-Authenticate"), basic("me:secret"))
				return w.do("GET", target, "Authorization", token, "User-Agent", c.agent).Code
			}
			if c.pulled != "" && pull(c.pulled) != 200 {
				t.Fatal("the pull by the registry's name failed")
			}
			w.origin.mu.Lock()
			w.origin.requests = nil
			w.origin.mu.Unlock()
			want := map[bool]int{true: 200, false: 401}[c.used]
			if got := pull("team/app"); got != want {
				t.Errorf("status %d, want %d", got, want)
			}
			direct := w.do("GET", "/v2/team/app/manifests/latest", "Authorization", basic("me:secret"), "User-Agent", c.agent)
			wantStatus(t, direct, want)
			for _, r := range w.origin.requests {
				if r.Authorization != "" && !c.used {
					t.Errorf("%s got the login", r.Registry)
				}
			}
		})
	}
}

// TestHeaderNamesRegistry: lazy pullers name the registry in a header. The parameter ns overrules
// it.
func TestHeaderNamesRegistry(t *testing.T) {
	w := newWorld(t, Config{})
	img, _ := login(t, w)
	blob := "/v2/team/app/blobs/" + img.layer.String()
	for _, c := range []struct {
		header, query string
		status        int
	}{
		{"https://h.example", "", 200},
		{"https://h.example/", "", 200},
		{"H.example", "", 200},
		{"https://h.example/path", "", 400},
		{"https://me@h.example", "", 400},
		{"https://other.example", "", 404},
		{"https://other.example", "?ns=h.example", 200},
		{"https://h.example", "?ns=other.example", 404},
	} {
		rec := w.do("GET", blob+c.query, registryHeader, c.header, "Authorization", "Bearer meshd.old")
		if c.status != 400 {
			auth := "Bearer " + w.token(t, rec.Header().Get("Www-Authenticate"), basic("me:secret"))
			rec = w.do("GET", blob+c.query, registryHeader, c.header, "Authorization", auth)
		}
		if rec.Code != c.status {
			t.Errorf("%s %s: %d, want %d", c.header, c.query, rec.Code, c.status)
		}
	}
}

// TestLoginDuringAnOutage: while the registry cannot answer, a client still gets an image that its
// login pulled before. The mirror does not send another login to the registry then.
func TestLoginDuringAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		img, token := login(t, w)
		wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", token), 200)
		wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", token), 200)
		time.Sleep(time.Hour)
		w.origin.down = &fakeError{}
		rec := w.do("GET", appPath+"manifests/latest", "Authorization", "Bearer meshd.old")
		token = "Bearer " + w.token(t, rec.Header().Get("Www-Authenticate"), basic("me:secret"))
		for _, path := range []string{"manifests/latest", "manifests/" + img.manifest.String(), "blobs/" + img.layer.String()} {
			wantStatus(t, w.do("GET", appPath+path, "Authorization", token), 200)
		}
		do, heads := w.origin.asked()
		other := "Bearer " + w.token(t, rec.Header().Get("Www-Authenticate"), basic("you:secret"))
		wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", other), 502)
		if d, h := w.origin.asked(); d-do+h-heads != 6 {
			t.Errorf("%d questions, want the anonymous one: a HEAD and a GET, three times each", d-do+h-heads)
		}
	})
}
