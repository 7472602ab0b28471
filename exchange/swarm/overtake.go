package swarm

import (
	"slices"
	"time"
)

// This file makes the requests to the origin for pieces that peers bring too late (see
// estimate.go). A piece that nobody in our zone has is read under a lease of the zone, so that the
// zone gets it once.

const (
	// probePieces is how many pieces are read first, to see how fast they come.
	probePieces = 2
	// lateFetches is how many requests there may be at a time. Peers leave many short gaps.
	lateFetches = 4
)

// canOvertake reports whether single pieces can be read from the origin now.
func (o *originReads) canOvertake() bool { return o.b.state == fetching && !o.noRange && o.works() }

// overtakes reports whether this node reads what peers would bring too late. Then it takes the end
// of the blob from peers, so that the rest stays in one part and needs few requests.
func (o *originReads) overtakes() bool { return slices.ContainsFunc(o.fetches, (*fetch).overtakes) }

// secondRead is the gate to the origin for all that peers have or are to bring. It returns why this
// node may read such pieces now, and the piece that is the cause. ok is false if it may not.
func (o *originReads) secondRead() (why Reason, p PieceIndex, ok bool) {
	pr := &o.b.price
	if p, ok := o.tricklingPiece(); ok {
		return PeerTrickles, p, !o.speed().evidence.refutes(o.now)
	}
	if !o.canOvertake() {
		return 0, 0, false
	}
	if o.isSooner(pr.paidByReader()) && o.b.pieces[pr.awaited].fetch == 0 && o.countActive() <= maxParallelFetches {
		return ReaderWaits, pr.awaited, o.isPassedOver(pr.paidByReader()) || o.gains()
	}
	return PeersLate, 0, o.hasTakenOver() || o.mayReadLate()
}

// mayReadLate reports whether this node may read single pieces that peers bring too late.
func (o *originReads) mayReadLate() bool {
	pr := &o.b.price
	return pr.isPaid() && o.anyLate() && (pr.slowHolders || o.gains())
}

// isPassedOver reports whether so many other pieces have come while a reader waited that even a small
// share of a full link would have brought its own.
func (o *originReads) isPassedOver(waited time.Duration) bool {
	return waited > 2*originMargin*timeFor(o.b.layout.PieceSize, o.speed().debt.inflow.at(o.now))
}

// overtake reads from the origin what secondRead allows.
func (o *originReads) overtake() {
	if o.canOvertake() {
		o.readClaimed()
	}
	switch why, p, ok := o.secondRead(); {
	case !ok:
	case why == PeersLate && o.hasTakenOver():
		if o.readForZone(); o.mayReadLate() { // our own zone may be slow too
			o.readLate()
		}
	case why == PeersLate:
		o.readLate()
	case o.noRange:
		o.fetchRun(0, len(o.b.pieces), why)
	default:
		o.fetchRun(p, 1, why)
	}
}

// tricklingPiece returns a piece that only trickling peers have, one of them near. Such a piece has
// no price, so that preheats and nodes with Config.WaitForPeers get it too. The nodes of a zone take
// turns.
func (o *originReads) tricklingPiece() (PieceIndex, bool) {
	b, rs := o.b, &o.b.requests
	if len(o.fetches) > 0 || !b.state.fetches() || b.yields() {
		return 0, false
	}
	for _, r := range rs.all {
		due := r.to.Zone == o.cfg.Zone && rs.isTrickling(r) && r.speed.lasted(o.now) >= o.cfg.SlowTime+b.lastResortDelay()
		better := func(n *neighbour) bool { return n.have.Has(r.piece) && !n.peer.slow && rs.find(r.piece, n.peer) < 0 }
		if due && o.isSooner(b.fromPeers(r.piece)) && !slices.ContainsFunc(b.neighbours.all, better) {
			return r.piece, true
		}
	}
	return 0, false
}

// readLate keeps as many pieces requested as the origin sends in one to two seconds.
func (o *originReads) readLate() {
	b := o.b
	room, busy := probePieces, 0
	if s := o.speed(); s.reading(o.now) {
		room = max(room, int(2*min(s.own.at(o.now), float64(o.cfg.RunBytes))/float64(b.layout.PieceSize)))
	}
	for _, f := range o.fetches {
		if f.replacedAt == 0 {
			busy += f.left()
		}
	}
	if busy >= room/2 {
		return
	}
	if !b.imports.paused() {
		o.claimLate(b.firstAwaited(), room)
	}
	room -= busy
	late := o.isLate()
	for p := b.firstAwaited(); int(p) < len(b.pieces) && room > 0 && len(o.fetches) < lateFetches; p++ {
		if n := b.runFrom(p, room, late); n > 0 {
			o.fetchRun(p, n, PeersLate)
			room -= n
		}
	}
}

// isLate returns a function that reports whether the origin would clearly bring a piece sooner than peers.
func (o *originReads) isLate() func(PieceIndex) bool {
	b := o.b
	all := timeFor(int64(b.missing)*b.layout.PieceSize, o.rate())
	return func(p PieceIndex) bool {
		if !b.wants(p) || b.pieces[p].fetch != 0 {
			return false
		}
		if b.price.slowHolders && o.me.Unreachable && b.needsOrigin(p) {
			return true // a slow reader does not leave its leases to a host behind NAT
		}
		d := b.fromPeers(p) // a piece that is on its way has time until all others are here
		return o.isSooner(d) && (!b.underWay(p) || d > all || b.isAwaited(p))
	}
}

// anyLate reports whether readLate would find a piece to claim or to read.
func (o *originReads) anyLate() bool {
	b, late := o.b, o.isLate()
	for p := b.firstAwaited(); int(p) < len(b.pieces); p++ {
		free := b.wants(p) && !b.underWay(p) && !b.avail.near.Has(p) && b.claims.ofPiece(p).open(o.now)
		if free && !b.imports.paused() || late(p) {
			return true
		}
	}
	return false
}

// claimLate claims up to room pieces, from first on, that nobody in our zone has, to read them from
// the origin.
func (o *originReads) claimLate(first PieceIndex, room int) {
	b := o.b
	var list []uint32
	for p := first; int(p) < len(b.pieces) && room > 0; p++ {
		if !b.wants(p) || b.underWay(p) || b.avail.near.Has(p) {
			continue
		}
		if cl := b.claims.ofPiece(p); cl.fromOrigin {
			room--
		} else if cl.open(o.now) {
			room--
			list = append(list, uint32(p))
			b.claims.expect(ScopeZone, uint32(p), claim{node: b.discovery.arbiterOf(ScopeZone, uint32(p)), fromOrigin: true})
		}
	}
	b.claims.tell(ScopeZone, ClaimWant, list)
}

// awaitsVerdict reports whether claimLate has just claimed a piece, and has no answer yet.
func (o *originReads) awaitsVerdict(p PieceIndex) bool {
	cl := o.b.claims.ofPiece(p)
	return cl.fromOrigin && cl.state == pending && o.now.Sub(cl.at) < tickInterval
}

// readClaimed reads the pieces on which claimLate got a lease. A takeover waits a moment for all
// arbiters: each grants scattered pieces, which would need many short requests.
func (o *originReads) readClaimed() {
	b := o.b
	if o.hasTakenOver() && slices.ContainsFunc(b.claims.importing, o.awaitsVerdict) {
		return
	}
	leased := func(p PieceIndex) bool {
		cl := b.claims.ofPiece(p)
		return cl.fromOrigin && cl.state == granted && b.wants(p) && !b.underWay(p)
	}
	run := max(len(b.claims.importing)/lateFetches+1, int(connectionWindow/b.layout.PieceSize)) // the requests share them
	for _, p := range b.claims.importing {
		if len(o.fetches) >= lateFetches {
			return
		}
		if n := b.runFrom(p, run, leased); n > 0 {
			o.fetchRun(p, n, PeersLate)
		}
	}
}
