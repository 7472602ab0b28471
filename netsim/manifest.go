package netsim

import (
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// With Pull.Manifest a pull begins as in package mirror. The node asks the registry for the digest
// of a tag, and gets the manifest through the mesh. Only then does the client request the layers.

// manifestSize is the size of a manifest in bytes.
const manifestSize = 1000

// withManifest returns the blobs of an image: the manifest, and then the layers.
func withManifest(layers []spec.Layer) []spec.Layer {
	return append([]spec.Layer{{Size: manifestSize, Count: 1}}, layers...)
}

func (h *host) isManifest(blob int32) bool { return h.w.Topo.Scenario.Pull.Manifest && blob == 0 }

// resolveTag asks the registry which manifest the tag names.
func (h *host) resolveTag() {
	c, took := h.origin.conns.Take(h.now, 2*h.w.Topo.OriginDelay(h.id))
	h.origin.conns.Release(c, h.now.Add(took))
	h.scheduleLocal(took, vnet.Event{Kind: vnet.EventTagResolved})
}
