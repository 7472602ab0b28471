package exchange

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// These are values of Supplier.Source for sources that a client waited for, but that did not
// deliver.
const (
	fromNoAnswer = "no_answer" // a peer that was lost during the wait
	fromPeers    = "peers"     // the mesh, before the registry was asked
	fromQueue    = "queue"     // other blobs of this node, which had their turn first
)

// lossSpread is how much time may pass between noticing the losses of hosts that vanished together.
const lossSpread = 250 * time.Millisecond

// lostPeer is the member that was lost last.
type lostPeer struct {
	id peer.ID
	at time.Time
}

// postOfPeer hands an event about a peer to the core, and notes if the peer is lost.
func (x *Exchange) postOfPeer(ev swarm.Event) {
	if l, ok := ev.(swarm.MemberLost); ok {
		now := time.Now()
		if last := x.lost.Load(); last == nil || last.id != peer.ID(l.ID) || now.Sub(last.at) > time.Second { // it is reported several times
			x.lost.Store(&lostPeer{peer.ID(l.ID), now})
		}
	}
	x.post(ev)
}

// bookFetch adds to a Delivery that its client has waited for a whole blob, such as a manifest.
func (x *Exchange) bookFetch(d *Delivery, p *pull, since time.Time) {
	supplier := p.state.firstSupplier()
	d.Open(since)
	bookWait(d, pieceWait{since: since, took: time.Since(since)}, supplier, p.originAsked.Load(), x.lost.Load())
}

// bookWait adds a wait for a piece to a Delivery, and divides it among those who caused it. The
// time until a peer was given up is charged to that peer. If the registry has sent the piece, the
// time before it was asked is charged to the mesh. The rest is charged to the supplier of the
// piece. originAsked is nil if the registry was not asked, and lost is nil if no peer was lost.
func bookWait(d *Delivery, w pieceWait, supplier Supplier, originAsked *time.Time, lost *lostPeer) {
	at, end := w.since, w.since.Add(w.took)
	bookUntil := func(s Supplier, t time.Time) {
		if t.After(at) && !t.After(end) {
			d.Add(s, 0, t.Sub(at))
			at = t
		}
	}
	if lost != nil && (originAsked == nil || originAsked.Add(lossSpread).After(lost.at)) {
		bookUntil(Supplier{Source: fromNoAnswer, Peer: lost.id}, lost.at)
	}
	if originAsked != nil && supplier.Source == fromOrigin {
		bookUntil(Supplier{Source: fromPeers}, *originAsked)
	}
	bookUntil(supplier, end)
}
