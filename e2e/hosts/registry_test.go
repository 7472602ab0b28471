//go:build linux

package hosts

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/crane"

	"github.com/meshd-project/meshd/e2e/harness"
)

// The names of registries.
const (
	hub              = "docker.io"
	harbor           = "harbor.test"
	harborWithPort   = "harbor.test:8443"
	harborWithoutTLS = "harbor.test:5000"
	cache            = "cache.test:5000"
	cacheWithTLS     = "cache.test"
)

// addresses has all host names of a site.
var addresses = map[string]string{
	"registry-1.docker.io": hubIP, "index.docker.io": hubIP,
	harbor: registryIP, cacheWithTLS: cacheIP, "proxy.test": gatewayIP,
}

// project is the first element of a repository's name. It decides who may pull.
type project string

const (
	public  project = "public"
	private project = "private"
)

// registry is Docker Hub, Harbor and the company's cache. They have the same content.
type registry struct {
	t                *testing.T
	guarded          *harness.Registry // wants tokens, and stands for Docker Hub
	open             *harness.Registry // without tokens, for the test, Harbor and the cache
	tokens           *harness.TokenServer
	harbor           *harborCore
	madeUp           madeUpRequests
	hubCA, companyCA string // PEM
	images           int64  // how many the test has made
}

func startRegistry(t *testing.T) *registry {
	n := harness.Network{Prefix: "127.0.0"}
	r := &registry{t: t, open: harness.StartRegistry(t, n), tokens: harness.StartTokenServer(t, n)}
	r.guarded = r.open.StartSecond(t, n, "  relativeurls: true\n"+r.tokens.RegistryConfig())
	r.harbor = newHarborCore(r.open.Proxy.Addr)
	company := r.madeUp.watch(r.companyFront())
	r.hubCA = r.serveTLS(r.madeUp.watch(r.hubFront()), hubIP, []string{"registry-1.docker.io", "index.docker.io"}, hubIP+":443")
	r.companyCA = r.serveTLS(company, registryIP, []string{harbor, cacheWithTLS},
		registryIP+":443", registryIP+":8443", cacheIP+":443")
	serve(t, registryIP+":5000", company)
	serve(t, cacheIP+":5000", company)
	return r
}

var silent = log.New(io.Discard, "", 0)

func newServer(t *testing.T, addr string, handler http.Handler) (*http.Server, net.Listener) {
	l, err := net.Listen("tcp", addr)
	harness.Must(t, err)
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute, ErrorLog: silent}
	t.Cleanup(func() { server.Close() })
	return server, l
}

func serve(t *testing.T, addr string, handler http.Handler) {
	server, l := newServer(t, addr, handler)
	go server.Serve(l) //nolint:errcheck // it is closed
}

// serveTLS serves a handler with a certificate of a new CA, and returns that CA.
func (r *registry) serveTLS(handler http.Handler, ip string, names []string, addrs ...string) string {
	ca, cert, key := harness.NewCertificate(r.t, r.t.TempDir(), ip, names...)
	for _, addr := range addrs {
		server, l := newServer(r.t, addr, handler)
		go server.ServeTLS(l, cert, key) //nolint:errcheck // it is closed
	}
	pem, err := os.ReadFile(ca)
	harness.Must(r.t, err)
	return string(pem)
}

var realm = regexp.MustCompile(`realm="[^"]*"`)

// companyFront is Harbor. Under the name of the cache, it is the cache.
func (r *registry) companyFront() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/v2/", r.harbor.serveAPI)
	mux.HandleFunc("/service/token", r.harbor.serveToken)
	mux.HandleFunc(cacheWithTLS+"/", r.serveCache) // on any port
	return mux
}

func schemeOf(req *http.Request) string {
	if req.TLS == nil {
		return "http"
	}
	return "https"
}

// hubFront puts the guarded registry and its token service under one name.
func (r *registry) hubFront() http.Handler {
	backend := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: r.guarded.Proxy.Addr})
	backend.ErrorLog = silent
	backend.ModifyResponse = func(resp *http.Response) error {
		if challenge := resp.Header.Get("WWW-Authenticate"); challenge != "" {
			own := fmt.Sprintf(`realm="https://%s/service/token"`, resp.Request.Host)
			resp.Header.Set("WWW-Authenticate", realm.ReplaceAllString(challenge, own))
		}
		return nil
	}
	mux := http.NewServeMux()
	mux.Handle("/v2/", backend)
	mux.HandleFunc("GET /service/token", r.serveHubToken)
	return mux
}

// serveHubToken lets the user do everything, and others pull public images.
func (r *registry) serveHubToken(w http.ResponseWriter, req *http.Request) {
	name, password, loggedIn := req.BasicAuth()
	if loggedIn && name+":"+password != credentials {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	access := []any{}
	for _, repo := range scopedRepositories(req) {
		var actions []string
		switch {
		case loggedIn:
			actions = []string{"pull", "push"}
		case strings.HasPrefix(repo, string(public)):
			actions = []string{"pull"}
		}
		access = append(access, map[string]any{"type": "repository", "name": repo, "actions": actions})
	}
	token, err := r.tokens.Sign(name, access)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"token": token, "expires_in": 300})
}

// scopedRepositories returns the repositories for which a request wants a token.
func scopedRepositories(req *http.Request) (repos []string) {
	for scope := range strings.FieldsSeq(strings.Join(req.URL.Query()["scope"], " ")) {
		repo, _, _ := strings.Cut(strings.TrimPrefix(scope, "repository:"), ":")
		repos = append(repos, repo)
	}
	return repos
}

// serveCache responds as a pull-through cache without an account: it has only public images.
func (r *registry) serveCache(w http.ResponseWriter, req *http.Request) {
	switch {
	case req.Method != http.MethodGet && req.Method != http.MethodHead:
		w.WriteHeader(http.StatusMethodNotAllowed)
	case strings.HasPrefix(req.URL.Path, "/v2/"+string(private)):
		http.NotFound(w, req)
	default:
		r.open.Proxy.ServeHTTP(w, req)
	}
}

const layerSize = 200_000

// image is an image with one small layer.
type image struct {
	*harness.Image
	registry string
	project  project
}

// name returns the image's ordinary name, without a tag.
func (i image) name() string { return i.registry + "/" + i.Repo }

func (i image) ref() string { return i.name() + ":" + i.Tag }

// newImage pushes an image that no runtime and no node has seen.
func (r *registry) newImage(registry string, p project) image {
	r.images++
	repo := fmt.Sprintf("%s/app%d", p, r.images)
	return image{r.open.PushImage(r.t, repo, r.images, layerSize), registry, p}
}

// newVersion moves the tag of an image to a new one.
func (r *registry) newVersion(img image) image {
	r.images++
	img.Image = r.open.PushImage(r.t, img.Repo, r.images, layerSize)
	return img
}

// copies returns how often the registry and the cache together have sent the layer of an image.
func (r *registry) copies(img image) float64 {
	layer := img.Manifest.Layers[0]
	digest := layer.Digest.String()
	sent := r.guarded.Proxy.Counts().ByDigest[digest] + r.open.Proxy.Counts().ByDigest[digest]
	return float64(sent) / float64(layer.Size)
}

// config returns the configuration of an image that a runtime has pushed.
func (r *registry) config(ref string) (string, error) {
	_, path, _ := strings.Cut(ref, "/")
	config, err := crane.Config(r.open.Addr+"/"+path, crane.Insecure)
	return string(config), err
}
