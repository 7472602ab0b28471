package swarm

import (
	"slices"
	"time"
)

// This file deals with peers that send nothing; estimate.go deals with those that are slow.
//
//   - checkAwaited: a peer for which we wait has sent nothing for checkTime. The driver finds out
//     whether its host is gone.
//   - failUnanswered: a request got no byte although even the longest queue would have passed. The
//     peer counts as slow until it sends a piece. After two or three such requests it is distrusted.
//   - probe: nothing at all came for probeTime. The neighbours are asked for a sign of life,
//     and those that give none are dropped and ignored as arbiters and seeds. retrySilentPeers
//     greets them again later.
//   - distrustBusy: the session is about to read the origin as a last resort. Neighbours that
//     have only said that they are busy are distrusted first.

// checkTime is how long this node waits for a peer before it asks whether the peer's host is still
// there, and recheckTime how long before it asks again.
const checkTime, recheckTime = 500 * time.Millisecond, 3 * time.Second

// checkAwaited has the peers checked for which the blob waits: those that leave a request without
// bytes and, if nothing comes at all, seeds, arbiters and the holders of leases. A host that is gone
// is then lost for all blobs.
func (b *blob) checkAwaited() {
	for _, r := range b.requests.all {
		if b.now.Sub(max(r.waitsSince(), r.speed.updated)) >= checkTime+coldTrips*r.to.RTT {
			b.checkPeer(r.to)
		}
	}
	if b.now.Sub(b.progressAt) < checkTime || len(b.origin.fetches)+len(b.requests.all) > 0 || b.now < b.origin.notBefore {
		return
	}
	for _, m := range b.discovery.willingSeeds() {
		b.checkPeer(m)
	}
	for _, list := range [][]claim{b.claims.stripes, b.claims.imports} {
		for _, cl := range list {
			if cl.state == pending || cl.state == denied {
				b.checkPeer(b.member(cl.node))
			}
		}
	}
}

// checkPeer has a peer checked, unless that was done a moment ago. m may be nil.
func (e *env) checkPeer(m *member) {
	if m != nil && m != e.me && (m.checkedAt == 0 || e.now.Sub(m.checkedAt) >= recheckTime) {
		m.own().checkedAt = max(e.now, 1)
		e.emit(CheckPeer{ID: m.ID})
	}
}

// failUnanswered gives up requests that got no byte although even the longest queue would have
// passed by now. They count as timed out.
func (rs *requests) failUnanswered() {
	for _, r := range slices.Clone(rs.all) {
		if !r.flows() && rs.now.Sub(r.waitsSince()) >= rs.patience(r.to) && rs.find(r.piece, r.to) >= 0 {
			rs.emit(CancelPiece{To: r.to.ID, Digest: rs.b.digest, Piece: r.piece})
			r.to.own().becomeSlow()
			rs.handleFailed(PieceFailed{Digest: rs.b.digest, Piece: r.piece, From: r.to.ID, Why: FailedTimeout})
		}
	}
}

// patience returns how long a request may stay without a byte. A host that waits for a processor
// answers some requests at once and others a second later.
func (e *env) patience(to *member) time.Duration {
	return time.Duration(float64(e.queueTime(to))*e.slowdown()) + e.busyTime()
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
