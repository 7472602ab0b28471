package rival

import (
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// direct is a host that pulls the image from the registry as a client without a mirror does: each
// layer with one request, and Pull.Parallel layers at a time.
type direct struct {
	station
	layers  []int64              // sizes of those that it lacks
	next    int32                // index of the layer to request next
	running map[int32]*vnet.Conn // by layer
}

func newDirect(st station) *direct {
	return &direct{station: st, layers: st.mesh.layers[st.mesh.Topo.ZoneOf[st.id]], running: map[int32]*vnet.Conn{}}
}

func (d *direct) Tick(swarm.Time, *vnet.Outbox) {}

func (d *direct) Handle(ev *vnet.Event, out *vnet.Outbox) {
	d.begin(ev, out)
	switch ev.Kind {
	case vnet.EventPullStarts:
		d.started = d.now
		if d.requestLayers(); len(d.running) == 0 {
			d.firstByte = d.now
			d.finishPull()
		}
	case vnet.EventOriginPiece:
		d.countPiece(ev)
	case vnet.EventOriginDone:
		d.origin.Release(d.running[ev.Blob], d.now)
		delete(d.running, ev.Blob)
		if d.requestLayers(); len(d.running) == 0 {
			d.finishPull()
		}
	}
}

// requestLayers requests the next layers, until as many are under way as the client allows.
func (d *direct) requestLayers() {
	limit := d.mesh.Topo.Scenario.Pull.Parallel
	if d.isManifest(d.next) {
		limit = 1
	}
	for len(d.running) < limit && int(d.next) < len(d.layers) {
		d.running[d.next] = d.requestOrigin(d.next, d.layers[d.next], len(d.running)+1)
		d.next++
	}
}

// countPiece counts a piece of a layer. A station counts its progress in pieces of the whole image.
func (d *direct) countPiece(ev *vnet.Event) {
	size, got := d.mesh.pieceSize, &d.counts.BySource[vnet.SourceOrigin]
	*got += min(size, d.layers[ev.Blob]-int64(ev.Piece)*size)
	d.counts.Pieces = (*got + size - 1) / size
	d.count = int(d.counts.Pieces)
	if !d.isManifest(ev.Blob) || len(d.layers) == 1 { // the host may have all layers already
		d.firstByte = min(d.firstByte, d.now)
	}
}

// isManifest reports whether a blob is the manifest, for which all layers wait.
func (d *direct) isManifest(blob int32) bool { return d.mesh.Topo.Scenario.Pull.Manifest && blob == 0 }
