package swarm

import (
	"slices"
	"time"
)

// A zone does not wait for slower zones. While it is late (pace.go), one of its nodes reads from the
// origin what has not entered the zone, whoever has it or has leased it. The requests are short and
// imports go on, so the origin sends only what other zones cannot.

// catchUpRequests is how many requests may be under way. Each takes catchUpTime and a few round trips.
const catchUpRequests, catchUpTime = 4, 500 * time.Millisecond

// catchesUp reports whether a fetch brings what other zones would bring too late.
func (f *fetch) catchesUp() bool { return f.why == ZoneLate }

// catchUp makes one more request to the origin if our zone is late.
func (o *originReads) catchUp() {
	b := o.b
	if slices.ContainsFunc(o.fetches, o.holdsUpImports) {
		o.failCatchUp()
		o.stopIf(o.holdsUpImports)
	}
	if !b.waitsForOtherZones() {
		return
	}
	s := o.speed()
	s.pace.noteWait(o.now, s.own.running)
	if o.budget.isSpent() || o.liveness.suspects() {
		s.pace.excuse()
	}
	if !o.isZoneLate() || !o.couldCatchUp() || !o.hasRoomToCatchUp() {
		return
	}
	b.measureDistance(o.ref, o.members.all)
	if !o.hasOwnWay() {
		return
	}
	leased := b.claims.leaseCatchUp()
	switch {
	case !leased:
	case s.pace.rate() == 0:
		o.measurePace()
	default:
		o.readLate()
	}
}

// readLate requests a run of the pieces that our zone lacks. Zones that begin at different places have
// something to give each other.
func (o *originReads) readLate() {
	b := o.b
	s := o.speed()
	bytes := int64(o.limited(s.pace.request) * (catchUpTime + 4*s.path.rtt).Seconds())
	limit := max(b.piecesIn(min(bytes, o.cfg.StripeBytes)), latePieces/2)
	lacks := func(p PieceIndex) bool { return b.isOutside(p) && b.isUnread(p) }
	if first, n := b.runAfter(o.rng.IntN(len(b.pieces)), limit, lacks); n > 0 {
		o.fetchRun(first, n, ZoneLate)
	}
}

// measurePace reads the last whole piece that our zone lacks. The zone pays for it from the budget for
// races, so that no other node of it does the same.
func (o *originReads) measurePace() {
	b := o.b
	fits := func(p PieceIndex) bool {
		_, n := b.layout.Span(p)
		return n >= MinPieceSize && b.isOutside(p) && !b.underWay(p)
	}
	if first, n := b.lastRun(1, fits); n > 0 {
		o.fetchRun(first, n, ZoneLate)
		b.spend(b.layout.PieceSize)
	}
}

// holdsUpImports reports whether a request to catch up brings next to nothing. Nobody imports its pieces.
func (o *originReads) holdsUpImports(f *fetch) bool {
	return f.catchesUp() && o.now.Sub(f.pieceAt) > o.stretched(stillTime) && f.speed.at(o.now) < SlowRate
}

// waitsForOtherZones reports whether our zone needs all of the blob now, and the blob has begun to
// spread among several zones.
func (b *blob) waitsForOtherZones() bool {
	if b.cfg.WaitForPeers || b.state != fetching || b.isManifest() {
		return false
	}
	needsAll := !b.readsOnly && !b.isSparse() && !b.behind
	isFar := func(n *neighbour) bool { return !n.peer.sharesLink }
	isShared := b.pieceSeen && slices.ContainsFunc(b.neighbours.all, isFar)
	return needsAll && isShared && b.outsideBytes() > 0
}

// couldCatchUp reports whether this node could read for its zone. Hosts leave that to a seed, or else to
// the importers. A host that lacks much of what its zone has waits for its own link, not the zone's.
func (o *originReads) couldCatchUp() bool {
	b := o.b
	if !o.canReadRanges() || o.isOverloaded() {
		return false
	}
	hasSeed := slices.ContainsFunc(b.discovery.willingSeeds(), func(m *member) bool { return m.sharesLink })
	keepsUp := b.imports.survey().inZone <= fewPieces*b.layout.PieceSize
	return o.me.Seed || b.imports.importer && !hasSeed && keepsUp
}

// hasOwnWay reports whether our way to the origin leads through no other zone. Otherwise reading would
// only load the link of that zone. A zone that has the blob may never have measured its distance. It
// then counts as on the way, unless it is the only one, whose link we load in any case.
func (o *originReads) hasOwnWay() bool {
	isOnTheWay := func(m *member) bool { return !m.sharesLink && o.isBehind(o.me, m, o.ref) }
	mayBeOnTheWay := func(n *neighbour) bool {
		isUnknownHolder := !n.near && !n.asks && !o.distancesTo(o.ref).knows(n.peer.Zone)
		return isOnTheWay(n.peer) || isUnknownHolder && len(o.b.imports.sources) > 1
	}
	if o.distanceOf(o.me, o.ref) == 0 || slices.ContainsFunc(o.members.allSeeds(), isOnTheWay) {
		return false
	}
	return !slices.ContainsFunc(o.b.neighbours.all, mayBeOnTheWay)
}

// failCatchUp is called when a request to catch up has brought nothing.
func (o *originReads) failCatchUp() {
	o.speed().pace.noteFailure()
	o.b.claims.releaseCatchUp()
}

// hasRoomToCatchUp reports whether this node may make one more request for the blob. First copies
// fill the link as well. One request in a zone is enough to measure the pace: the largest blob makes it.
func (o *originReads) hasRoomToCatchUp() bool {
	s := o.speed()
	measures := s.pace.rate() == 0
	for b := range o.blobsOfRegistry {
		isLarger := b.size > o.b.size || b.size == o.b.size && b.key > o.b.key
		leavesMeasuring := b.raced || len(b.origin.fetches) > 0 || isLarger
		if slices.ContainsFunc(b.origin.fetches, (*fetch).leased) || measures && leavesMeasuring {
			return false
		}
	}
	n := o.countFetches()
	return n < max(catchUpRequests, s.connections.allowed(o.now, &s.path, n))
}

// blobsOfRegistry yields the blobs that this node fetches from the blob's registry.
func (o *originReads) blobsOfRegistry(yield func(*blob) bool) {
	for _, b := range o.scheduled {
		if b.state == fetching && b.origin.ref.Registry == o.ref.Registry && !yield(b) {
			return
		}
	}
}

// noteEntered is called when a piece is whole, here or at a neighbour of our zone. read says that this
// node has it from the origin.
func (b *blob) noteEntered(p PieceIndex, read bool) {
	if b.isOutside(p) && !b.origin.ref.Zero() {
		b.markEntered(p)
		_, n := b.layout.Span(p)
		b.origin.speed().pace.notePiece(b.now, n, read)
	}
}
