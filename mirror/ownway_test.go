package mirror

import (
	"net/http"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/seed/origin"
)

func TestBlockedRegistryCostsRuntimesLittleTime(t *testing.T) {
	const byPath, connectTime = "/v2/h.example/app/manifests/v1", 5 * time.Second
	for name, tt := range map[string]struct {
		agent, target string
		slowLookup    bool // and no slow connection
		known         bool // the node has pulled the image before its restart
		status        int
		early         bool
	}{
		"docker's mirror":                {agent: "docker/20.10", target: "/v2/app/manifests/v1", status: 502, early: true},
		"podman":                         {agent: "containers/5.23", target: byPath, status: 502, early: true},
		"podman with a slow name server": {agent: "containers/5.23", target: byPath, slowLookup: true, status: 200},
		"docker by path":                 {agent: "docker/20.10", target: byPath, status: 200},
		"known image":                    {agent: "containerd/2", target: "/v2/app/manifests/v1?ns=h.example", known: true, status: 200, early: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := Config{DefaultRegistry: "h.example"}
				w := newWorld(t, cfg)
				w.addImage(w.origin.repo("h.example", "app"), "v1", 10)
				if tt.known {
					wantStatus(t, w.do(http.MethodGet, tt.target), http.StatusOK)
				}
				began := time.Now()
				w.restartWith(t, cfg, origin.Config{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
					if !tt.slowLookup {
						httptrace.ContextClientTrace(r.Context()).ConnectStart("tcp", "")
					}
					if !sleep.For(r.Context(), connectTime-time.Since(began)) {
						return nil, r.Context().Err()
					}
					return w.origin.RoundTrip(r)
				})})
				wantStatus(t, w.do(http.MethodGet, tt.target, "User-Agent", tt.agent), tt.status)
				if took := time.Since(began); (took < 3*time.Second) != tt.early {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}
