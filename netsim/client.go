package netsim

import (
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// readerID is the core's id for the local client as a reader. No blob has another reader, so the
// id is the same for all.
const readerID = 1

// originRef is the registry and the repository that the cores fetch the layers from.
var originRef = swarm.OriginRef{Registry: "registry.example", Repository: "team/app"}

// client is the state of a host's local client, which pulls all layers of the image.
type client struct {
	waiting []int32    // layers that it has not requested yet
	started swarm.Time // vnet.Never before the pull
	ended   swarm.Time // 0 before the end
	failed  bool
	asked   int     // layers that it has requested
	ahead   []int32 // layers that the node fetches before the client requests them
}

// startPull starts the pull of the local client.
func (h *host) startPull() {
	if h.client.started != vnet.Never {
		return
	}
	h.client.started = h.now
	for i := range h.pulls {
		h.client.waiting = append(h.client.waiting, int32(i))
	}
	if h.w.Topo.Scenario.Pull.Manifest {
		h.resolveTag()
		return
	}
	h.startFirstLayers()
}

// startFirstLayers lets the local client request as many layers as it reads at a time.
func (h *host) startFirstLayers() {
	for range h.w.Topo.Scenario.Pull.Parallel {
		h.startNextLayer()
	}
	h.fetchAhead()
}

// startNextLayer lets the local client request its next layer, if there is one. It skips layers
// that are on the disk already.
func (h *host) startNextLayer() {
	if len(h.client.waiting) > 0 {
		b := h.client.waiting[0]
		h.client.waiting = h.client.waiting[1:]
		p := &h.pulls[b]
		p.wanted, p.readAt = true, h.now
		if p.complete() && p.verifiedAt != vnet.Never || p.opened && p.complete() && !slices.Contains(h.client.ahead, b) {
			p.firstByte, p.verifiedAt = h.now, h.now
			h.endLayer(b)
			return
		}
		h.requestLayer(b)
		if !h.isManifest(b) {
			h.client.asked++
		}
	}
}

// layersAhead is how many layers a node fetches at a time before the client requests them.
const layersAhead = 12

// fetchAhead fetches the next layers that the client will request, as package mirror does once a
// client has requested two.
func (h *host) fetchAhead() {
	c := &h.client
	if c.asked < 2 || h.w.Topo.Scenario.Pull.Unsized {
		return
	}
	running := 0
	for _, b := range c.ahead {
		if !h.pulls[b].complete() {
			running++
		}
	}
	for _, b := range c.waiting {
		if running < layersAhead && !h.pulls[b].complete() && !slices.Contains(c.ahead, b) {
			running++
			c.ahead = append(c.ahead, b)
			l := &h.w.layers.list[b]
			h.step(swarm.Wanted{Digest: l.digest, Size: l.layout.Size, Origin: originRef, Class: swarm.Background, Layer: h.position(b)})
		}
	}
}

// position returns where a blob is in the image, as the node knows it from the manifest.
func (h *host) position(b int32) swarm.Layer {
	pull := h.w.Topo.Scenario.Pull
	if pull.Shards || pull.Unsized || h.isManifest(b) {
		return swarm.Layer{}
	}
	return swarm.Layer{Number: uint16(b + 1)}
}

// requestLayer lets the local client request a layer.
func (h *host) requestLayer(b int32) {
	l := &h.w.layers.list[b]
	size, manifest := l.layout.Size, h.isManifest(b)
	if h.w.Topo.Scenario.Pull.Unsized || manifest {
		size = -1
	}
	h.pulls[b].giveUpReason = 0
	h.step(swarm.Wanted{
		Digest: l.digest, Size: size, Origin: originRef, Class: swarm.Foreground,
		Layer: h.position(b), NoSeeds: manifest, Small: manifest,
	})
	h.step(swarm.Reading{Digest: l.digest, Reader: readerID, Off: 0, End: -1})
}

// advanceReader moves the local client's reader over the pieces that have arrived. The last piece
// is held back until the whole blob is verified.
func (h *host) advanceReader(b int32) {
	p := &h.pulls[b]
	before := p.prefix
	last := p.have.Len() - 1
	for p.prefix < last && p.have.Has(swarm.PieceIndex(p.prefix)) {
		if p.wrongCount > 0 && p.wanted && p.wrongPieces.Has(swarm.PieceIndex(p.prefix)) {
			h.counts.TaintedBytes += h.pieceSize(b, uint32(p.prefix))
		}
		p.prefix++
	}
	if p.prefix == before || !p.wanted || p.ended {
		return
	}
	p.gotBytes(h.now)
	l := &h.w.layers.list[b]
	off, _ := l.layout.Span(swarm.PieceIndex(p.prefix))
	h.step(swarm.Reading{Digest: l.digest, Reader: readerID, Off: off, End: -1})
}

// gotBytes records that the local client can read more of the blob.
func (p *pull) gotBytes(now swarm.Time) {
	if p.firstByte == vnet.Never {
		p.firstByte = now
	}
	p.longestWait = max(p.longestWait, now.Sub(p.readAt))
	p.readAt = now
}

// endLayer records that the local client has finished a layer or given it up. Then it lets the
// client request its next layer. When all layers have ended, it ends the pull.
func (h *host) endLayer(b int32) {
	p := &h.pulls[b]
	if p.ended {
		return
	}
	p.ended = true
	p.longestWait = max(p.longestWait, h.now.Sub(p.readAt))
	if h.isManifest(b) {
		h.startFirstLayers()
		return
	}
	if len(h.client.waiting) > 0 {
		h.startNextLayer()
		h.fetchAhead()
		return
	}
	for i := range h.pulls {
		if !h.pulls[i].ended {
			return
		}
	}
	h.client.ended = h.now
	h.update(updatePullEnded, b)
}

// longestWait returns the longest time for which the local client waited for bytes of a layer.
func (h *host) longestWait() time.Duration {
	var d time.Duration
	for i := range h.pulls {
		d = max(d, h.pulls[i].longestWait)
	}
	return d
}

// pullTimes returns how long the host's pull took, and how long its client waited for the first
// byte of a layer. ok is false if the pull did not succeed.
func (h *host) pullTimes() (whole, first time.Duration, ok bool) {
	if h.client.started == vnet.Never || h.client.ended == 0 || h.client.failed {
		return 0, 0, false
	}
	at := vnet.Never
	for i := range h.pulls {
		if !h.isManifest(int32(i)) {
			at = min(at, h.pulls[i].firstByte)
		}
	}
	return h.client.ended.Sub(h.client.started), at.Sub(h.client.started), true
}
