package swarm

import (
	"slices"
	"time"
)

// This file deals with peers that send nothing; estimate.go deals with those that are slow.
//
//   - failUnanswered: a request got no byte although even the longest queue would have passed. The
//     peer counts as slow until it sends a piece. After two or three such requests it is distrusted.
//   - probe: nothing at all came for probeTime. The neighbours are asked for a sign of life,
//     and those that give none are dropped and ignored as arbiters and seeds. retrySilentPeers
//     greets them again later.
//   - distrustBusy: the session is about to read the origin as a last resort. Neighbours that
//     have only said that they are busy are distrusted first.

// failUnanswered gives up requests that got no byte although even the longest queue would have
// passed by now. They count as timed out.
func (rs *requests) failUnanswered() {
	for _, r := range slices.Clone(rs.all) {
		if !r.flows() && rs.now.Sub(r.sentAt) >= rs.queueTime(r.to) && rs.find(r.piece, r.to) >= 0 {
			rs.emit(CancelPiece{To: r.to.ID, Digest: rs.b.digest, Piece: r.piece})
			r.to.own().becomeSlow()
			rs.handleFailed(PieceFailed{Digest: rs.b.digest, Piece: r.piece, From: r.to.ID, Why: FailedTimeout})
		}
	}
}

// distrustBusy distrusts neighbours that have pieces we miss but refuse all our requests as busy.
// Otherwise we would wait for them for ever: what a neighbour claims to have is never read from
// the origin. If they refuse pieces that are still arriving there, these are only forgotten.
func (ns *neighbourhood) distrustBusy() {
	for _, n := range slices.Clone(ns.all) {
		m := n.peer
		if m.pausedFor == ns.b.origin.ref {
			for _, p := range slices.Clone(n.arriving) {
				ns.forgetPiece(n, p)
			}
		}
		busy := m.busySince != 0 && ns.now.Sub(m.busySince) >= lastResort/2 && m.pausedUntil.Add(ns.cfg.ClaimTimeout) >= ns.now
		if busy && n.hasMissing(ns.b) {
			ns.members.penalise(m.ID, FailedUnresponsive)
		}
	}
}

// probe asks the neighbours for a sign of life when nothing comes, and drops those that give
// none: their pieces and leases are then taken over by others.
func (ns *neighbourhood) probe(still time.Duration) {
	if still < probeTime {
		return
	}
	for _, n := range slices.Clone(ns.all) {
		switch {
		case n.probedAt == 0:
			n.probedAt = ns.now
			ns.send(n.peer.ID, ns.b.hello(false))
		case ns.now.Sub(n.probedAt) < ns.cfg.ClaimTimeout:
		case n.heardAt >= n.probedAt:
			n.probedAt = 0 // it is alive; ask again if still nothing comes
		default:
			ns.remove(n.peer.ID)
			ns.b.discovery.ignore(n.peer.ID)
		}
	}
}

// ignore puts a peer that does not answer on the silent list: it no longer counts as an arbiter or
// a seed for the blob.
func (ds *discovery) ignore(id PeerID) {
	if !slices.Contains(ds.silent, id) {
		ds.b.claims.handOver(id)
		ds.silent = append(ds.silent, id)
	}
	ds.b.claims.renewNow()
	ds.retriedAt = ds.now
}

// retrySilentPeers greets silent peers again from time to time, as they may be reachable again. No
// event would report that: a link that is cut for a short time keeps its connections.
func (ds *discovery) retrySilentPeers(still time.Duration) {
	if len(ds.silent) == 0 || still < probeTime || ds.now.Sub(ds.retriedAt) < probeTime {
		return
	}
	ds.retriedAt = ds.now
	for _, id := range ds.silent {
		if !slices.Contains(ds.refused, id) {
			ds.send(id, ds.b.hello(false))
		}
	}
}

// heardFrom takes a peer off the lists of those that left or are silent, because it sent a Hello.
// The peer may be an arbiter or a seed again.
func (ds *discovery) heardFrom(id PeerID) {
	ds.left = slices.DeleteFunc(ds.left, func(p PeerID) bool { return p == id })
	if i := slices.Index(ds.silent, id); i >= 0 && !slices.Contains(ds.refused, id) {
		ds.silent = slices.Delete(ds.silent, i, i+1)
		ds.forgetArbiters()
		ds.b.claims.renewNow()
		if m := ds.member(id); m != nil {
			ds.includeMember(m)
		}
	}
}
