package mirror

import (
	"context"
	"net/http"
	"net/http/httptrace"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
)

func TestBlockedRegistryCostsRuntimesLittleTime(t *testing.T) {
	const byPath, connectTime = "/v2/h.example/app/manifests/v1", 5 * time.Second
	for name, tt := range map[string]struct {
		agent, target string
		noProxy       bool // the client has none either
		slowLookup    bool // and no slow connection
		known         bool // the node has pulled the image before its restart
		status        int
		early         bool
	}{
		"docker's mirror":                {agent: "docker/20.10", target: "/v2/app/manifests/v1", status: 502, early: true},
		"podman":                         {agent: "containers/5.23", target: byPath, status: 502, early: true},
		"podman with a slow name server": {agent: "containers/5.23", target: byPath, slowLookup: true, status: 502, early: true},
		"podman without a proxy":         {agent: "containers/5.23", target: byPath, noProxy: true, status: 200},
		"docker without a proxy":         {agent: "docker/20.10", target: "/v2/app/manifests/v1", noProxy: true, status: 200},
		"docker by path":                 {agent: "docker/20.10", target: byPath, status: 200},
		"known image":                    {agent: "containerd/2", target: "/v2/app/manifests/v1?ns=h.example", known: true, status: 200},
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
				hasProxy := func(string) bool { return !tt.noProxy }
				w.restartWith(t, cfg, origin.Config{ClientHasProxy: hasProxy, Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
					if trace := httptrace.ContextClientTrace(r.Context()); trace != nil && !tt.slowLookup {
						trace.ConnectStart("tcp", "")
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

// partialMesh has all blobs but one. Its trusted node remembers one digest, and gets another one
// from the registry, unless that is "".
type partialMesh struct {
	*fakePeers
	missing, remembered, current digest.Digest
}

func (partialMesh) Name(_ oci.Ref, d digest.Digest) digest.Digest { return d }
func (m partialMesh) IsHere(c fetch.Copy) bool                    { return c.Name != m.missing }

func (m partialMesh) Count(_ context.Context, blobs []fetch.Copy) int {
	return len(slices.DeleteFunc(slices.Clone(blobs), func(c fetch.Copy) bool { return c.Name == m.missing }))
}

func (m partialMesh) Ask(_ context.Context, q names.Question) []names.Report {
	d, at := m.remembered, time.Now().Add(-time.Minute)
	if q.Mode.AsksRegistry() {
		d, at = m.current, time.Now()
	}
	if d == "" || q.Kind != names.Tag {
		return nil
	}
	return []names.Report{{Resolution: names.NewResolution(names.Target{Digest: d}, at, true)}}
}

func TestClientWithProxyGetsOnlyWhatTheMeshCanDeliver(t *testing.T) {
	for name, want := range map[string]struct{ tag, layer int }{
		"complete": {200, 200}, "outage": {200, 200}, "missing layer": {502, 502}, "moved tag": {502, 200},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, peers := withPeers(t, Config{})
				img := w.addImage(w.origin.repo("h.example", "app"), "v1", 10)
				mesh := partialMesh{fakePeers: peers, remembered: img.manifest, current: img.manifest}
				switch name {
				case "outage":
					mesh.current = ""
				case "missing layer":
					mesh.missing = img.layer
				case "moved tag":
					mesh.current = digest.FromString("new")
					mesh.missing = mesh.current
				}
				w.restartWith(t, Config{Allowed: listsExample}, origin.Config{
					ClientHasProxy: func(string) bool { return true },
					Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
						<-r.Context().Done()
						return nil, r.Context().Err()
					}),
				})
				if err := w.docs.Put(appRef, img.manifest, "", img.data, false); err != nil {
					t.Fatal(err)
				}
				w.names.Join(names.Mesh{Disk: w.docs, Content: mesh, Witnesses: mesh, Inventory: mesh})
				began := time.Now()
				wantStatus(t, w.do(http.MethodGet, "/v2/h.example/app/manifests/v1", "User-Agent", "containers/5"), want.tag)
				wantStatus(t, w.do(http.MethodGet, "/v2/app/blobs/"+img.layer.String()+"?ns=h.example"), want.layer)
				if took := time.Since(began); took > 3*time.Second {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}
