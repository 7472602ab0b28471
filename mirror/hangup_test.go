package mirror

import (
	"crypto/tls"
	"net/http"
	"testing"

	"github.com/meshd-project/meshd/seed/origin"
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
