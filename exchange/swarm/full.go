package swarm

import "slices"

// A peer is full if it has reached its limit of connections, and refuses new ones. Unlike a dead peer, it
// goes on granting leases to the nodes that are connected to it. If the others asked the next arbiter in
// rank, both would grant the same units. So a full arbiter stays the arbiter for as long as the blob
// makes progress.

// fullPeers are the peers that have turned this node away during a session.
type fullPeers struct {
	part
	ids []PeerID
}

// handleTurnedAway handles a peer that had no room for our connection. Our messages to it are lost.
func (e *env) handleTurnedAway(id PeerID) {
	if m := e.member(id); m == nil || m == e.me {
		return
	}
	for _, b := range e.order {
		b.neighbours.handleTurnedAway(id)
		if b.state.incomplete() {
			b.fullPeers.add(id)
		}
	}
}

func (f *fullPeers) has(id PeerID) bool { return slices.Contains(f.ids, id) }

// add stops waiting for the responses of a peer. Only claims are repeated, after a while.
func (f *fullPeers) add(id PeerID) {
	if !f.has(id) {
		f.ids = append(f.ids, id)
	}
	f.b.discovery.answered(id)
	f.b.cells.forgetPeer(id)
	f.b.claims.postponeAllAt(id)
}

// check replaces full arbiters and seeds by the next in rank if nothing has come for a while. They may have
// turned away all nodes that want the blob.
func (f *fullPeers) check() {
	b := f.b
	if len(f.ids) == 0 || b.offered() || !b.hasWaitedInTurn(probeTime) {
		return
	}
	for _, id := range f.ids {
		b.discovery.ignore(id)
	}
	f.ids = nil
	b.discovery.joinArbiters()
}
