package mirror

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/mirror/outcome"
)

const (
	dockerAgent   = "docker/29.1 containerd-client/2.2"
	buildKitAgent = "buildkit/v0.26"
	latestByName  = "/v2/team/app/manifests/latest?ns=h.example"
)

func TestRefusalEndsAsFailedAuthorization(t *testing.T) {
	const named, noToken = `error="insufficient_scope"`, needsLogin
	for name, c := range map[string]struct {
		agent, target, auth string
		status              int    // of the registry
		challenge           string // of the registry
		want                string
	}{
		"docker":                   {dockerAgent, latestByName, "", 401, "", noToken},
		"docker, 403 to strangers": {dockerAgent, latestByName, "", 403, "", noToken},
		"docker, registry's error": {dockerAgent, latestByName, noLogin, 401, "Basic " + named, named},
		"docker by path":           {dockerAgent, appPath + "manifests/latest", noLogin, 401, "", ""},
		"buildkit at first":        {buildKitAgent, latestByName, "", 401, "", ""},
		"buildkit with a token":    {buildKitAgent, latestByName, noLogin, 401, "", named},
		"containerd at first":      {"containerd/2.1", latestByName, "", 401, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			w.addImage(w.origin.repo("h.example", "team/app"), "latest", 10)
			w.origin.Intercept(origintest.Manifests, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
				w.Header().Set("Www-Authenticate", c.challenge)
				w.WriteHeader(c.status)
			})
			ctx, o := outcome.Watch(t.Context(), nil)
			rec := w.doCtx(ctx, "HEAD", c.target, "User-Agent", c.agent, "Authorization", c.auth)
			if (o.Bypass == outcome.NoCredentials) != (c.target == latestByName) || !o.Resolves {
				t.Errorf("outcome %+v", o)
			}
			wantStatus(t, rec, 401)
			got := rec.Header().Get("Www-Authenticate")
			for _, mark := range []string{named, noToken} {
				if strings.Contains(got, mark) != (mark == c.want) {
					t.Errorf("challenge %s, want %q", got, c.want)
				}
			}
		})
	}
}

func TestTokenThatNeedsLogin(t *testing.T) {
	w, target := newWorld(t, Config{}), tokenPath+"?"+needsLogin+"=true"
	wantStatus(t, w.do("GET", target), 401)
	wantStatus(t, w.do("GET", target, "Authorization", basic("me:secret")), 200)
}

func TestOnlyLocalBuildsByPathGetBasicChallenge(t *testing.T) {
	w, login := newWorld(t, Config{}), basic("me:secret")
	for _, registry := range []string{"h.example", "other.example"} {
		repo := w.origin.repo(registry, "team/app")
		w.addImage(repo, "latest", 10)
		repo.login(login)
	}
	head := func(host, agent, target, auth string) *httptest.ResponseRecorder {
		r, rec := httptest.NewRequest("HEAD", target, nil), httptest.NewRecorder()
		r.Host = host
		r.Header = http.Header{"User-Agent": {agent}, "Authorization": {auth}}
		w.ServeHTTP(rec, r)
		return rec
	}
	const local, byPath = "127.0.0.1:65001", appPath + "manifests/latest"
	for name, c := range map[string]struct{ host, agent, target, want string }{
		"build by path": {local, buildKitAgent, byPath, "Basic "},
		"build by name": {local, buildKitAgent, latestByName, "Bearer "},
		"remote build":  {"node.example", buildKitAgent, byPath, "Bearer "},
		"dockerd":       {local, dockerAgent, byPath, "Bearer "},
	} {
		if got := head(c.host, c.agent, c.target, "").Header().Get("Www-Authenticate"); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: challenge %s", name, got)
		}
	}
	wantStatus(t, head(local, buildKitAgent, byPath, login), 200)
	// The login now belongs to the first registry.
	wantStatus(t, head(local, buildKitAgent, "/v2/other.example/team/app/manifests/latest", login), 401)
}

func TestRefusalIsNoTypoIfTheRepositoryIsKnownToExist(t *testing.T) {
	w := newWorld(t, Config{})
	repo := w.origin.repo("h.example", "team/app")
	img := w.addImage(repo, "latest", 10)
	repo.login(basic("me:secret"))
	manifest, layer := "manifests/"+img.manifest.String(), "blobs/"+img.layer.String()
	for name, c := range map[string]struct {
		agent, method, path string
		want                bool
	}{
		"docker resolves a tag":     {dockerAgent, "HEAD", "manifests/latest", false},
		"docker resolves a digest":  {dockerAgent, "HEAD", manifest, false},
		"docker tries it as a blob": {dockerAgent, "HEAD", layer, false},
		"docker gets a manifest":    {dockerAgent, "GET", manifest, true},
		"docker gets a layer":       {dockerAgent, "GET", layer, true},
		"podman resolves a digest":  {"containers/5.23", "GET", manifest, false},
	} {
		ctx, o := outcome.Watch(t.Context(), nil)
		w.doCtx(ctx, c.method, "/v2/team/app/"+c.path+"?ns=h.example", "User-Agent", c.agent)
		if o.NoTypo != c.want {
			t.Errorf("%s: outcome %+v", name, o)
		}
	}
	wantStatus(t, w.do("HEAD", appPath+"manifests/latest", "Authorization", basic("me:secret")), 200)
	ctx, o := outcome.Watch(t.Context(), nil)
	w.doCtx(ctx, "HEAD", latestByName, "User-Agent", dockerAgent)
	if !o.NoTypo {
		t.Errorf("after the node has read the repository: outcome %+v", o)
	}
}

func TestOutdatedLoginHeaderIsNoTypo(t *testing.T) {
	w, _, _ := newHidingWorld(t, basic("me:secret"))
	w.origin.Intercept(origintest.Others, origintest.Status(http.StatusUnauthorized)) // the token server
	ctx, o := outcome.Watch(t.Context(), nil)
	w.doCtx(ctx, "HEAD", latestByName, "User-Agent", dockerAgent, "Authorization", basic("me:outdated"))
	if o.Bypass != outcome.HeaderRefused || !o.NoTypo {
		t.Errorf("outcome %+v", o)
	}
}

func TestRefusedPodmanHasProbablyBypassed(t *testing.T) {
	w := newWorld(t, Config{})
	w.addImage(w.origin.repo("h.example", "team/app"), "latest", 10)
	w.origin.Intercept(origintest.Manifests, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.WriteHeader(http.StatusUnauthorized)
	})
	ctx, o := outcome.Watch(t.Context(), nil)
	wantStatus(t, w.doCtx(ctx, "GET", appPath+"manifests/latest", "User-Agent", "containers/5.23", "Authorization", noLogin), 401)
	if o.Bypass != outcome.NoCredentials || !o.Resolves {
		t.Errorf("outcome %+v", o)
	}
}
