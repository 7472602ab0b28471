package origin

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	stdlog "log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// hostClient returns a client with the host's settings for reg.test, which is served by h. Without
// secure it has no TLS. Port 80 and 443 of all names lead to the same server.
func hostClient(t *testing.T, access *hostmirrors.Access, listed []Registry, secure *tls.Config, h http.HandlerFunc) *Client {
	t.Helper()
	srv := httptest.NewUnstartedServer(h)
	srv.Config.ErrorLog = stdlog.New(io.Discard, "", 0)
	if secure != nil {
		srv.Listener = tls.NewListener(srv.Listener, secure)
	}
	srv.Start()
	t.Cleanup(srv.Close)
	cfg := Config{Registries: listed, attempts: 1, HostAccess: func(registry, agent string) hostmirrors.Access {
		if registry != "reg.test" || agent == "strict" {
			return hostmirrors.Access{}
		}
		return *access
	}}
	c, err := newClient(cfg, func(ctx context.Context, network, _ string, _ addressKinds) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, srv.Listener.Addr().String())
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func pemFile(t *testing.T, text []byte) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file.pem")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestRegistryIsReachedAsByTheHost(t *testing.T) {
	ca, otherCA := caFile(t), pemFile(t, newAuthority().pem)
	withTLS := &tls.Config{Certificates: []tls.Certificate{testCA().leaf}}
	trusting := hostmirrors.Access{CAs: []string{pemFile(t, []byte("damaged")), otherCA, ca}}
	insecure := hostmirrors.Access{Unchecked: true, HTTP: true}
	for name, tt := range map[string]struct {
		access hostmirrors.Access
		listed []Registry
		server *tls.Config
		works  bool
	}{
		"several CAs":                {trusting, nil, withTLS, true},
		"listed without a CA":        {trusting, named("reg.test", Registry{}), withTLS, true},
		"listed with another CA":     {trusting, named("reg.test", Registry{CA: otherCA}), withTLS, false},
		"insecure with TLS":          {insecure, nil, withTLS, true},
		"insecure without TLS":       {insecure, nil, nil, true},
		"insecure but listed":        {insecure, named("reg.test", Registry{}), nil, false},
		"skip_verify allows no HTTP": {hostmirrors.Access{Unchecked: true}, nil, nil, false},
		"HTTP allows no unknown CA":  {hostmirrors.Access{HTTP: true}, nil, withTLS, false},
	} {
		t.Run(name, func(t *testing.T) {
			var access hostmirrors.Access
			c := hostClient(t, &access, tt.listed, tt.server, serveBlob)
			for step, want := range []bool{false, tt.works, false} {
				access = []hostmirrors.Access{{}, tt.access, {}}[step]
				_, err := c.HeadBlob(t.Context(), wholeBlob())
				if (err == nil) != want || c.Answers(t.Context(), "reg.test") != want {
					t.Errorf("step %d: got %v, want success: %v", step, err, want)
				}
				if access.IsInsecure() && c.Answers(WithUserAgent(t.Context(), "strict"), "reg.test") {
					t.Error("the settings apply to another runtime")
				}
				if c.Answers(t.Context(), "other.test") {
					t.Error("the settings apply to another registry")
				}
			}
		})
	}
}

func TestChangedCAOfTheHostCoversStorage(t *testing.T) {
	ca := pemFile(t, nil)
	secure := &tls.Config{Certificates: []tls.Certificate{testCA().leaf}}
	c := hostClient(t, &hostmirrors.Access{CAs: []string{ca}}, nil, secure, func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "reg.test" {
			http.Redirect(w, r, "https://storage.test"+blobPath, http.StatusFound)
			return
		}
		serveBlob(w, r)
	})
	if _, err := c.HeadBlob(t.Context(), wholeBlob()); !errors.Is(err, ErrUnreachable) {
		t.Fatalf("with an empty file: %v", err)
	}
	if err := os.Rename(caFile(t), ca); err != nil {
		t.Fatal(err)
	}
	if _, err := c.HeadBlob(t.Context(), wholeBlob()); err != nil {
		t.Fatal(err)
	}
}

func TestPushWithoutTLSStaysAtTheRegistry(t *testing.T) {
	const login = "Basic YTpi"
	c := hostClient(t, &hostmirrors.Access{HTTP: true}, nil, nil, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != login {
			w.Header().Set("WWW-Authenticate", "Basic")
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Header().Set("Location", "http://reg.test/v2/upload")
		w.WriteHeader(http.StatusAccepted)
	})
	resp, err := c.Push(t.Context(), Request{Ref: testRef, Method: http.MethodPost, Path: "blobs/uploads/", Authorization: login, Body: strings.NewReader("x")})
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	base, _, _ := c.Direct("reg.test")
	if got := resp.Header.Get("Location"); got != base.String()+"/v2/upload" {
		t.Errorf("Location %s is not at %s", got, base)
	}
}
