package origin

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// A client's login goes to the token server if the registry names one. Otherwise it goes to the
// registry itself, which then gets it with every request.
func TestWhereTheLoginGoes(t *testing.T) {
	// basicOnly returns a registry that accepts only a login, no tokens, and answers anonymous
	// requests with this status.
	basicOnly := func(anonymous int) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			switch r.Header.Get("Authorization") {
			case basicAuth:
				serveBlob(w, r)
			case "":
				w.Header().Set("WWW-Authenticate", `Basic realm="x"`)
				ociError(w, anonymous, "DENIED")
			default:
				ociError(w, http.StatusUnauthorized, "UNAUTHORIZED")
			}
		}
	}
	// both returns a registry that accepts a login too, and asks for a token first or last. Its
	// token server answers with this status.
	both := func(status int, challenges ...string) func(*tokenRegistry) http.HandlerFunc {
		return func(g *tokenRegistry) http.HandlerFunc {
			g.answer = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
			return func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Authorization") == basicAuth {
					serveBlob(w, r)
					return
				}
				w.Header()["Www-Authenticate"] = challenges
				ociError(w, http.StatusUnauthorized, "UNAUTHORIZED")
			}
		}
	}
	const bearer, basic = `Bearer realm="http://auth.test/token?x=1",service="reg.test"`, `Basic realm="x"`
	for _, tt := range []struct {
		name     string
		registry func(*tokenRegistry) http.HandlerFunc
		login    string
		want     error
		asked    string // the scheme of each request: - anonymous, Basic, Bearer
	}{
		{"registry refuses a login itself, like ghcr.io", func(g *tokenRegistry) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) {
				if strings.HasPrefix(r.Header.Get("Authorization"), "Basic") {
					ociError(w, http.StatusForbidden, "DENIED")
					return
				}
				g.registry(w, r)
			}
		}, basicAuth, nil, "- Bearer Bearer"},
		{"no token server", func(*tokenRegistry) http.HandlerFunc { return basicOnly(401) }, basicAuth, nil, "- Basic Basic"},
		{"403 without a login", func(*tokenRegistry) http.HandlerFunc { return basicOnly(403) }, basicAuth, nil, "- Basic Basic"},
		{"404 without a login", func(*tokenRegistry) http.HandlerFunc { return basicOnly(404) }, basicAuth, nil, "- Basic Basic"},
		{"410 without a login", func(*tokenRegistry) http.HandlerFunc { return basicOnly(410) }, basicAuth, nil, "- Basic Basic"},
		{"wrong login", func(*tokenRegistry) http.HandlerFunc { return basicOnly(401) }, "Basic d3Jvbmc6eA==", oci.ErrUnauthorized, "- Basic - Basic - Basic - Basic"},
		{"token server gone", both(404, bearer, basic), basicAuth, nil, "- Basic Basic"},
		{"token server gone, login named first", both(404, basic, bearer), basicAuth, nil, "- Basic Basic"},
		{"token server gone, both in one line", both(404, basic+", "+bearer), basicAuth, nil, "- Basic Basic"},
		{"token server broken", both(500, bearer, basic), basicAuth, nil, "- Basic Basic"},
		{"token server does not know the login", both(401, bearer, basic), basicAuth, nil, "- Basic Basic"},
		{"token server unreachable", both(0, `Bearer realm="http://gone.test/token"`, basic), basicAuth, nil, "- Basic Basic"},
		{"token server refused", both(0, `Bearer realm="ftp://auth.test/token"`, basic), basicAuth, nil, "- Basic Basic"},
		{"token server gone, registry does not ask for a login", both(404, bearer), basicAuth, oci.ErrUnauthorized, "- - - -"},
		{"token server gone, wrong login", both(404, bearer, basic), "Basic d3Jvbmc6eA==", oci.ErrUnauthorized, "- Basic - Basic - Basic - Basic"},
		{"public", func(*tokenRegistry) http.HandlerFunc { return serveBlob }, basicAuth, nil, "- -"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newMemNetwork(t)
			g := newTokenRegistry(f)
			serve := tt.registry(g)
			var asked []string
			f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
				scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " ")
				if scheme == "" {
					scheme = "-"
				}
				asked = append(asked, scheme)
				serve(w, r)
			})
			c := f.client(plain())
			r := wholeBlob()
			r.Authorization = tt.login
			for range 2 {
				if _, err := c.HeadBlob(context.Background(), r); !errors.Is(err, tt.want) {
					t.Errorf("got %v, want %v", err, tt.want)
				}
			}
			if got := strings.Join(asked, " "); got != tt.asked {
				t.Errorf("asked %s, want %s", got, tt.asked)
			}
		})
	}
}

// A registry may reject every token, although it accepts the login. Its token server may also hang.
func TestLoginAfterUselessToken(t *testing.T) {
	for _, tt := range []struct {
		name  string
		edit  func(*tokenRegistry)
		asked string
	}{
		{"token rejected", func(g *tokenRegistry) {
			g.answer = func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"token":"bad"}`) }
		}, "- Bearer Basic Basic"},
		{"token server hangs", func(g *tokenRegistry) { g.tokenTime = 24 * time.Hour }, "- Basic Basic"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				g := newTokenRegistry(f)
				tt.edit(g)
				var asked []string
				f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
					scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " ")
					asked = append(asked, cmp.Or(scheme, "-"))
					if scheme == "Basic" {
						serveBlob(w, r)
						return
					}
					w.Header().Set("WWW-Authenticate", `Basic realm="x", Bearer realm="http://auth.test/token?x=1",service="reg.test"`)
					ociError(w, http.StatusUnauthorized, "UNAUTHORIZED")
				})
				c := f.client(plain())
				for range 2 {
					if err := pull(c, basicAuth); err != nil {
						t.Error(err)
					}
				}
				if got := strings.Join(asked, " "); got != tt.asked {
					t.Errorf("asked %s, want %s", got, tt.asked)
				}
			})
		})
	}
}
