package origin

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/meshd-project/meshd/internal/oci"
)

// forbiddingTokenServer is a registry whose token server responds to everything with a 403.
type forbiddingTokenServer struct{ challenge, body string }

func (s forbiddingTokenServer) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if r.URL.Host == "auth.test" {
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, s.body)
	} else {
		w.Header().Set("WWW-Authenticate", s.challenge)
		w.WriteHeader(http.StatusUnauthorized)
	}
	return w.Result(), nil
}

// The bodies follow GitLab's source, and were not seen from a running GitLab. The ban as JSON is
// put together from the description of that change and the message of the plain ban.
func TestGitLabsBanOfAnAddressIsNoRefusal(t *testing.T) {
	const (
		gitLab  = `Bearer realm="https://auth.test/jwt/auth",service="container_registry"`
		proxy   = `Bearer realm="https://auth.test/jwt/auth",service="dependency_proxy"`
		another = `Bearer realm="https://auth.test/token",service="reg.test"`
		banned  = "Too many failed authentication attempts from this IP"
	)
	for _, row := range []struct {
		name, challenge, body string
		refusal               bool
	}{
		{"ban by Rack::Attack", gitLab, "Forbidden\n", false},
		{"ban without a body", gitLab, "", false},
		{"ban as text", gitLab, banned, false},
		{"ban as JSON", gitLab, `{"errors":[{"code":"DENIED","message":"` + banned + `"}]}`, false},
		{"ban at the dependency proxy", proxy, banned, false},
		{"private project", gitLab, `{"errors":[{"code":"DENIED","message":"access forbidden"}],"http_status":403}`, true},
		{"refusal by the dependency proxy", proxy, `{"message":"access forbidden","status":"error","http_status":403}`, true},
		{"another token server", another, "", true},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, _ := New(Config{Transport: forbiddingTokenServer{row.challenge, row.body}})
				defer c.Close()
				err := pull(c, basicAuth)
				if oci.IsRefusal(err) != row.refusal || errors.Is(err, ErrUnreachable) == row.refusal {
					t.Errorf("the pull got %v", err)
				}
				result, _ := c.CheckLogin(t.Context(), Request{Ref: testRef, Path: "manifests/none", Authorization: basicAuth})
				if (result == LoginUnknown) == row.refusal {
					t.Errorf("the password counts as %q", result)
				}
			})
		})
	}
}
