package exchange

import (
	"testing"
	"testing/synctest"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
)

// heardOf is a gossip that knows of whole blobs. The value is true for a holder in this zone.
type heardOf struct {
	*fakeGossip
	whole map[digest.Digest]bool
}

func (g heardOf) HasWhole(d digest.Digest) (inZone, anywhere bool) {
	inZone, anywhere = g.whole[d]
	return inZone, anywhere
}

func TestPrivateLayerIsFetchedUnderThePublicNameIfTheMeshHasIt(t *testing.T) {
	data, d := content(3<<20, 23)
	size := int64(len(data))
	private := want(d, size)
	private.Repository, private.Authorization = "secret/app", "Basic xyz"
	type heard = map[digest.Digest]bool
	for name, c := range map[string]struct {
		heard                            heard
		holderZone                       string // "": nobody has the public blob
		keepInZone, prefetch, preheat    bool
		wantPublicName, wantFromRegistry bool
	}{
		"in this zone":         {heard: heard{d: true}, holderZone: "a", wantPublicName: true},
		"in another zone":      {heard: heard{d: false}, holderZone: "b", wantPublicName: true},
		"prefetch":             {heard: heard{d: true}, holderZone: "a", prefetch: true, wantPublicName: true},
		"evicted meanwhile":    {heard: heard{d: true}, wantPublicName: true, wantFromRegistry: true},
		"not announced":        {holderZone: "a", wantFromRegistry: true},
		"keep in zone":         {heard: heard{d: false}, holderZone: "b", keepInZone: true, wantFromRegistry: true},
		"private copy as near": {heard: heard{d: true, storeName(private): true}, wantFromRegistry: true},
		"preheat":              {heard: heard{d: true}, holderZone: "a", preheat: true, wantFromRegistry: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				registry := newOrigin(data)
				registry.auth = private.Authorization
				var used []Used
				nodes := simulatedMesh(t, nodeConfig{zone: c.holderZone, origin: newOrigin(data)}, nodeConfig{
					origin: registry, gossip: heardOf{new(fakeGossip), c.heard},
					edit: func(cfg *Config) {
						cfg.Swarm.KeepInZone = c.keepInZone
						cfg.Used = func(u Used) { used = append(used, u) }
					},
				})
				holder, n := nodes[0], nodes[1]
				if c.holderZone != "" {
					holder.mustPull(want(d, size), data)
				}
				var err error
				switch {
				case c.prefetch:
					err = n.Prefetch(t.Context(), private)()
				case c.preheat:
					err = n.Fetch(t.Context(), private, nil)
				}
				if err != nil {
					t.Fatal(err)
				}
				n.mustPull(private, data)
				synctest.Wait()
				if got := n.Has(fetch.Request{Digest: d}); got != c.wantPublicName {
					t.Errorf("stored under the public name: %t", got)
				}
				if sent := registry.sent.Load(); (sent >= size) != c.wantFromRegistry {
					t.Errorf("the registry has sent %d bytes", sent)
				}
				for _, u := range used {
					if !u.Private && !u.Origin.Zero() {
						t.Errorf("seeds get the private repository with a public blob: %+v", u)
					}
				}
			})
		})
	}
}

// The holder of the public copy has gone, and this node cannot read the layer from the registry.
func TestPrivateNameIsTriedIfThePublicCopyFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(3<<20, 24)
		private := want(d, int64(len(data)))
		private.Authorization = "Basic xyz"
		registry, unreachable := newOrigin(data), newOrigin(data)
		registry.auth = private.Authorization
		unreachable.fail = errNotFoundAtOrigin
		nodes := simulatedMesh(t, nodeConfig{origin: registry},
			nodeConfig{origin: unreachable, gossip: heardOf{new(fakeGossip), map[digest.Digest]bool{d: true}}})
		nodes[0].mustPull(private, data)
		nodes[1].mustPull(private, data)
	})
}
