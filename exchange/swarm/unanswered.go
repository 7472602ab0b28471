package swarm

import (
	"slices"
	"time"
)

// This file deals with peers that are there but send no pieces. liveness.go deals with those that
// send nothing at all, and estimate.go with those that are slow.
//
//   - failUnanswered: a request got no byte although even the longest queue would have passed. The
//     peer counts as slow until it sends a piece. After two or three such faults it is distrusted.
//   - distrustBusy: the session is about to read the origin as a last resort. Neighbours that
//     have only said that they are busy are distrusted first.

// failUnanswered gives up requests that got no byte although even the longest queue would have
// passed by now. They count as timed out. After this host has waited for a processor, the answers may
// be among the events that it has not seen yet.
func (rs *requests) failUnanswered() {
	if rs.now.Sub(rs.wokeAt) < tickInterval || !slices.ContainsFunc(rs.all, rs.isUnanswered) {
		return
	}
	for _, r := range slices.Clone(rs.all) {
		if rs.isUnanswered(r) && rs.find(r.piece, r.to) >= 0 {
			rs.emit(CancelPiece{To: r.to.ID, Digest: rs.b.digest, Piece: r.piece})
			r.to.own().becomeSlow()
			rs.handleFailed(PieceFailed{Digest: rs.b.digest, Piece: r.piece, From: r.to.ID, Why: FailedTimeout})
		}
	}
}

func (rs *requests) isUnanswered(r request) bool {
	return !r.flows() && !r.held && rs.now.Sub(r.waitsSince()) >= rs.patience(r.to)
}

// patience returns how long a request may stay without a byte. A host that waits for a processor
// answers some requests at once and others a second later.
func (e *env) patience(to *member) time.Duration {
	return e.stretched(e.queueTime(to)) + e.busyTime()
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

// ignore stops using a peer as an arbiter or a seed of the blob, because the peer does not answer.
func (ds *discovery) ignore(id PeerID) {
	if !slices.Contains(ds.ignored, id) {
		ds.b.claims.handOver(id)
		ds.ignored = append(ds.ignored, id)
	}
	ds.b.claims.renewNow()
}

// heardFrom takes a peer off the lists of those that left or are ignored, because it sent a Hello.
// The peer may be an arbiter or a seed again.
func (ds *discovery) heardFrom(id PeerID) {
	ds.left = slices.DeleteFunc(ds.left, func(p PeerID) bool { return p == id })
	if i := slices.Index(ds.ignored, id); i >= 0 && !slices.Contains(ds.refused, id) {
		ds.ignored = slices.Delete(ds.ignored, i, i+1)
		ds.forgetArbiters()
		ds.b.claims.renewNow()
		if m := ds.member(id); m != nil {
			ds.includeMember(m)
		}
	}
}
