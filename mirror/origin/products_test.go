package origin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/meshd-project/meshd/internal/oci"
)

// product is a registry as its documentation and its users describe it.
type product struct {
	url       string // --registry
	challenge string // of its 401
	scope     string // that the token server must see; "": there is none
	storage   string // where it redirects GETs of blobs to; "": it sends them itself
	headBlob  int    // its answer to HEAD of a blob; 0: as to GET
	noBasic   bool   // the registry itself refuses a login
}

const (
	productAPI = "https://shop.test"
	s3         = "https://s3.test/signed-for-get"
)

// products are the registries that docs/registries.md lists as tested in this way.
var products = map[string]product{
	"Amazon ECR": {
		url: productAPI, challenge: `Basic realm="https://shop.test/",service="ecr.amazonaws.com"`, storage: s3,
	},
	"Amazon ECR Public": {
		url: productAPI, challenge: `Bearer realm="https://shop.test/token/",service="public.ecr.aws",scope="aws"`, scope: "aws", storage: s3, headBlob: 401,
	},
	"Amazon ECR, pull-through cache": {
		url: productAPI + "/v2/docker-hub", challenge: `Basic realm="https://shop.test/",service="ecr.amazonaws.com"`, storage: s3,
	},
	"Artifactory": {
		url:       productAPI + "/artifactory/api/docker/hub",
		challenge: `Bearer realm="https://shop.test:443/artifactory/api/docker/hub/v2/token",service="shop.test:443"`,
		scope:     "repository:team/app:pull",
	},
	"Azure": {
		url: productAPI, challenge: `Bearer realm="https://shop.test/oauth2/token",service="shop.test",scope="repository:team/app:pull"`,
		scope: "repository:team/app:pull", storage: s3,
	},
	"Docker Hub": {
		url: productAPI, challenge: `Bearer realm="https://auth.test/token",service="registry.docker.io",scope="repository:team/app:pull"`,
		scope: "repository:team/app:pull", storage: s3,
	},
	"GitHub packages": {
		url: productAPI, challenge: `Bearer realm="https://shop.test/token",service="shop.test",scope="repository:team/app:pull"`,
		scope: "repository:team/app:pull", storage: s3, noBasic: true,
	},
	"GitLab": {
		url: productAPI, challenge: `Bearer realm="https://auth.test/jwt/auth",service="container_registry",scope="repository:team/app:pull"`,
		scope: "repository:team/app:pull", storage: s3,
	},
	"GitLab, dependency proxy": {
		url: productAPI + "/v2/group/dependency_proxy/containers", challenge: `Bearer realm="https://shop.test/jwt/auth",service="dependency_proxy"`,
		scope: "repository:group/dependency_proxy/containers/team/app:pull", storage: s3,
	},
	"Google Artifact Registry": {
		url:       productAPI + "/v2/project/hub",
		challenge: `Bearer realm="https://shop.test/v2/token",service="shop.test",scope="repository:project/hub/team/app:pull"`,
		scope:     "repository:project/hub/team/app:pull", storage: "/artifacts-downloads/x",
	},
	"Harbor, proxy project": {
		url:       productAPI + "/v2/hub",
		challenge: `Bearer realm="https://shop.test/service/token",service="harbor-registry",scope="repository:hub/team/app:pull"`,
		scope:     "repository:hub/team/app:pull",
	},
	"Nexus": {url: productAPI + "/repository/hub", challenge: `BASIC realm="Sonatype Nexus Repository Manager"`},
	"Nexus, with tokens": {
		url: productAPI + "/repository/hub", challenge: `Bearer realm="https://shop.test/repository/hub/v2/token",service="https://shop.test/repository/hub/v2/token"`,
		scope: "repository:team/app:pull",
	},
	"Quay": {
		url: productAPI, challenge: `Bearer realm="https://shop.test/v2/auth",service="shop.test",scope="repository:team/app:pull"`,
		scope: "repository:team/app:pull", storage: s3,
	},
}

// productServer behaves like a product, and accepts the login basicAuth.
type productServer struct {
	product
	base    string // path of the repository
	realm   string // path of the token server
	mu      sync.Mutex
	strange []string // requests that a client should not have sent
}

func (s *productServer) serve(w http.ResponseWriter, r *http.Request) {
	authorization := r.Header.Get("Authorization")
	rest, inRepository := strings.CutPrefix(r.URL.Path, s.base)
	switch {
	case s.scope != "" && r.URL.Path == s.realm:
		s.serveToken(w, r)
	case strings.HasPrefix(r.URL.Path, "/artifacts-downloads/"):
		_, _ = w.Write(content)
	case !inRepository:
		s.report(r)
		ociError(w, http.StatusNotFound, "NAME_UNKNOWN")
	case s.noBasic && strings.HasPrefix(authorization, "Basic"):
		ociError(w, http.StatusForbidden, "DENIED")
	case s.scope == "" && authorization != basicAuth, s.scope != "" && authorization != "Bearer good",
		r.Method == http.MethodHead && s.headBlob == http.StatusUnauthorized && strings.HasPrefix(rest, "blobs/"):
		w.Header().Set("WWW-Authenticate", s.challenge)
		ociError(w, http.StatusUnauthorized, "UNAUTHORIZED")
	case strings.HasPrefix(rest, "blobs/") && s.storage != "":
		http.Redirect(w, r, s.storage, http.StatusTemporaryRedirect)
	case strings.HasPrefix(rest, "blobs/"):
		serveBlob(w, r)
	default:
		_, _ = io.WriteString(w, "{}")
	}
}

func (s *productServer) serveToken(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("scope") != s.scope {
		s.report(r)
	}
	if r.Header.Get("Authorization") != basicAuth {
		ociError(w, http.StatusUnauthorized, "UNAUTHORIZED")
		return
	}
	fmt.Fprint(w, `{"access_token":"good"}`)
}

// serveStorage answers as buckets do: a URL is signed for one method, and a second login in the
// header is an error.
func (s *productServer) serveStorage(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Header.Get("Authorization") != "":
		s.report(r)
		w.WriteHeader(http.StatusBadRequest)
	case r.Method != http.MethodGet:
		w.WriteHeader(http.StatusForbidden)
	default:
		_, _ = w.Write(content)
	}
}

func (s *productServer) report(r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.strange = append(s.strange, r.Method+" "+r.URL.String())
}

// A private image can be pulled from each product with the user's login.
func TestProducts(t *testing.T) {
	for name, p := range products {
		t.Run(name, func(t *testing.T) {
			f := newMemNetwork(t)
			u, err := ParseAddress(p.url)
			if err != nil {
				t.Fatal(err)
			}
			s := &productServer{product: p, base: u.Path + "/team/app/"}
			if ch, _ := bearerChallenge([]string{p.challenge}); p.scope != "" {
				_, path, _ := strings.Cut(strings.TrimPrefix(ch["realm"], "https://"), "/")
				s.realm = "/" + path
			}
			f.serve(productAPI, "192.0.2.1", s.serve)
			f.serve("https://auth.test", "192.0.2.2", s.serve)
			f.serve("https://s3.test", "192.0.2.3", s.serveStorage)
			c := f.client(Config{Registries: []Registry{{Host: "reg.test", URL: p.url}}})

			resp, err := c.Do(context.Background(), Request{Ref: testRef, Path: "manifests/latest", Authorization: basicAuth})
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			r := wholeBlob()
			r.Authorization = basicAuth
			if size, err := c.HeadBlob(context.Background(), r); err != nil || size != int64(len(content)) {
				t.Errorf("size %d, %v", size, err)
			}
			b, err := c.Blob(context.Background(), r)
			if err != nil {
				t.Fatal(err)
			}
			defer b.Close()
			if got, err := io.ReadAll(b); err != nil || !slices.Equal(got, content) {
				t.Errorf("%d bytes, %v", len(got), err)
			}
			r.Authorization = ""
			if _, err := c.HeadBlob(context.Background(), r); !errors.Is(err, oci.ErrUnauthorized) {
				t.Errorf("without a login: %v", err)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			if len(s.strange) > 0 {
				t.Errorf("unexpected requests: %v", s.strange)
			}
		})
	}
}
