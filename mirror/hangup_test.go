package mirror

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/mirror/outcome"
)

func TestOnlyDockersResolverGetsAClosedConnection(t *testing.T) {
	const docker, asMirror = "docker/29 containerd-client/2", "/v2/app/manifests/v1?ns=h.example"
	for name, tt := range map[string]struct {
		agent, method, target string
		cause                 error
		closed                bool
	}{
		"no route":   {docker, http.MethodHead, asMirror, errNoRoute, true},
		"unknown CA": {"buildkit/v0.20", http.MethodHead, asMirror, &tls.CertificateVerificationError{Err: http.ErrNotSupported}, true},
		"containerd": {"containerd/2", http.MethodHead, asMirror, errNoRoute, false},
		"download":   {docker, http.MethodGet, asMirror, errNoRoute, false},
		"by path":    {docker, http.MethodHead, "/v2/h.example/app/manifests/v1", errNoRoute, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			w.restartWith(t, Config{}, origin.Config{Transport: transportFunc(func(*http.Request) (*http.Response, error) {
				return nil, tt.cause
			})})
			done := make(chan struct{}) // the server does not wait for a handler that has hung up
			srv := w.serve(t, func(s *http.Server) {
				s.Handler = http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
					defer close(done)
					w.ServeHTTP(rw, r)
				})
			})
			req, err := http.NewRequestWithContext(t.Context(), tt.method, srv.URL+tt.target, nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("User-Agent", tt.agent)
			resp, err := srv.Client().Do(req)
			if err == nil {
				resp.Body.Close()
			}
			<-done
			if (err != nil) != tt.closed {
				t.Errorf("got %v, %v", resp, err)
			}
		})
	}
}

func TestRegistryOnLoopbackIsLeftToTheRuntime(t *testing.T) {
	local := origintest.Start(t)
	host := strings.TrimPrefix(local.URL, "http://")
	asMirror := "/v2/app/manifests/v1?ns=" + host
	const closed = 0
	for name, c := range map[string]struct {
		agent, method, target string
		status                int
		ignored               bool
	}{
		"docker":       {dockerAgent, "HEAD", asMirror, closed, true},
		"containerd 2": {"containerd/v2.1.0", "HEAD", asMirror, closed, true},
		"containerd 1": {"containerd/v1.7.0", "HEAD", asMirror, 404, true},
		"download":     {dockerAgent, "GET", asMirror, 404, true},
		"by path":      {dockerAgent, "GET", "/v2/" + host + "/app/manifests/v1", 502, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			w.restartWith(t, Config{}, origin.Config{})
			outcomes := make(chan *outcome.Outcome, 1)
			srv := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
				ctx, o := outcome.Watch(r.Context(), nil)
				w.ServeHTTP(rw, r.WithContext(ctx))
				outcomes <- o
			}))
			defer srv.Close()
			req, err := http.NewRequestWithContext(t.Context(), c.method, srv.URL+c.target, nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("User-Agent", c.agent)
			status := closed
			if resp, err := srv.Client().Do(req); err == nil {
				status = resp.StatusCode
				resp.Body.Close()
			}
			if o := <-outcomes; status != c.status || o.Ignored != c.ignored {
				t.Errorf("status %d, outcome %+v", status, o)
			}
		})
	}
}
