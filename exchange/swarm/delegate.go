package swarm

import (
	"slices"
	"time"
)

// A layer with fewer stripes than there are zones would enter the mesh through a few links, which would
// then have to send it to all others. So a node whose request for it is slow delegates the end of that
// request: a part to one node of each zone. Those zones also learn their pace from it.
//
// The node keeps its lease and its request. It stops the request only when it comes to a part of which
// a piece has appeared, since some origins never answer a range. It reads a late part itself.

const (
	// delegateTime is how long the rest of a request has to take.
	delegateTime = 500 * time.Millisecond
	// A node judges its rate after reading for readSettleTime and readSettleTrips round trips.
	readSettleTime, readSettleTrips = 150 * time.Millisecond, 8
	// leadTrips is how many round trips to the origin another node needs until its first piece is known.
	leadTrips = 10
	// The reader of a part may need slowerReader times as long for a piece as this node does.
	slowerReader = 3
	// maxPartTimeout is the longest wait for the next piece of a part.
	maxPartTimeout = 2 * lastResort
)

// delegation is a part of a request that another node was asked to read.
type delegation struct {
	from       *fetch
	to         PeerID
	first, end PieceIndex
	appeared   int           // how many of its pieces
	progressAt Time          // when the last of them appeared, or the part was delegated
	timeout    time.Duration // for the next piece
}

func (d delegation) covers(p PieceIndex) bool { return d.first <= p && p < d.end }

// isDelegated reports whether this node leaves a piece to another.
func (o *originReads) isDelegated(p PieceIndex) bool {
	return slices.ContainsFunc(o.delegated, func(d delegation) bool { return d.covers(p) })
}

// lacksReader reports whether only the origin has a piece, and this node has neither requested nor
// delegated it.
func (o *originReads) lacksReader(p PieceIndex) bool { return o.b.needsOrigin(p) && !o.isDelegated(p) }

// checkDelegations stops each request that has come to a part which another node is reading. It takes
// back the parts that make no progress or have lost their reader, unless a request has yet to stop
// there. It also stops reading for a node that is lost.
func (o *originReads) checkDelegations() {
	o.stopIf(o.isOrphaned)
	for i := range o.delegated {
		d := &o.delegated[i]
		o.countAppeared(d)
		if o.find(d.from.id) == nil {
			continue
		}
		// A weak origin slows all requests down. A part has to keep up only with our own request.
		d.timeout = max(d.timeout, min(slowerReader*o.now.Sub(d.from.pieceAt), maxPartTimeout))
		if d.appeared > 0 && d.covers(d.from.next) {
			o.stop(d.from)
		}
	}
	o.delegated = slices.DeleteFunc(o.delegated, func(d delegation) bool {
		stopsRequest := d.appeared > 0 && o.find(d.from.id) != nil
		hasFailed := o.member(d.to) == nil || o.now.Sub(d.progressAt) > d.timeout
		return hasFailed && !stopsRequest
	})
}

// countAppeared notes the progress of a part, and lets our zone import it once it has begun. Pieces that
// our own request has come to prove nothing, because neighbours may have them from us.
func (o *originReads) countAppeared(d *delegation) {
	first := max(d.first, d.from.next+1)
	n := 0
	for p := first; p < d.end; p++ {
		if o.b.have.Has(p) || o.b.neighbourHas(p) {
			n++
		}
	}
	if n > d.appeared {
		d.appeared = n
		d.progressAt = o.now
		o.unassignRun(d.from, first, d.end)
	}
}

// delegateSlow divides each slow request for leased pieces. Only layers of images are divided: a file
// may be replaced between two requests, and a signed link may work only once.
func (o *originReads) delegateSlow() {
	b := o.b
	if len(o.fetches) == 0 || b.layer.Number == 0 || b.isSparse() {
		return
	}
	own := &o.speed().own
	isMeasured := own.bytes > 0 && own.lasted(o.now) >= readSettleTime+readSettleTrips*o.distanceOf(o.me, o.ref)
	if !isMeasured || !o.canReadRanges() {
		return
	}
	rate := own.at(o.now)/float64(o.countFetches()) + 1
	for _, f := range o.fetches {
		if f.mayBeSlow() && !f.delegates && o.hasLease(f) {
			o.delegate(f, rate)
		}
	}
}

// mayBeSlow reports whether a fetch brings bytes, and would take long even at the rate of its quickest
// piece. Otherwise the origin or this host has only paused.
func (f *fetch) mayBeSlow() bool {
	isQuick := f.quickest > 0 && time.Duration(f.left())*f.quickest < delegateTime
	return f.speed.bytes > 0 && !isQuick
}

// hasLease reports whether a fetch brings first copies, and no other node has delegated it.
func (o *originReads) hasLease(f *fetch) bool {
	return f.leased() && f.leasedBy == "" && o.b.claims.stripes[o.b.stripeOf(f.first)].state == granted
}

// isDelegatedToUs reports whether a request is for first copies that another node has leased.
func (o *originReads) isDelegatedToUs(a FetchOrigin) bool {
	return a.Why == FirstCopy && a.Count > 0 && o.b.claims.stripes[o.b.stripeOf(a.First)].state != granted
}

// delegate divides the rest of a fetch evenly, except for what it brings while the others start. A host
// also delegates its own zone's part, since it may be reading all other layers too.
func (o *originReads) delegate(f *fetch, rate float64) {
	b := o.b
	readers := o.readerOfEachZone()
	if b.countStripes() >= len(readers) {
		return
	}
	var farthest time.Duration
	for _, m := range readers {
		farthest = max(farthest, o.distanceOf(m, o.ref))
	}
	lead := fewPieces + int(rate*(leadTrips*farthest).Seconds())/int(b.layout.PieceSize)
	pieces := f.left() - lead
	parts := min(len(readers), pieces/fewPieces, o.affordedRequests())
	if parts < 2 || timeFor(int64(pieces)*b.layout.PieceSize, rate) < o.stretched(delegateTime) {
		return
	}
	f.delegates = true
	timeout := o.stretched(stillTime) + leadTrips*farthest + min(slowerReader*timeFor(b.layout.PieceSize, rate), lastResort)
	others := readers[1:]
	o.rng.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	start := func(part int) PieceIndex { return f.next + PieceIndex(lead+part*pieces/parts) }
	for part, m := range readers[:parts] {
		if m == o.me {
			continue
		}
		first, end := start(part), start(part+1)
		o.send(m.ID, Delegate{Digest: b.digest, Pieces: Units{First: uint32(first), Count: uint32(end - first)}})
		o.delegated = append(o.delegated, delegation{from: f, to: m.ID, first: first, end: end, progressAt: o.now, timeout: timeout})
	}
}

// affordedRequests returns how many requests a stripe may cost beside the first, so that the origin gets
// no more than the hosts would make without the mesh.
func (o *originReads) affordedRequests() int {
	hosts := countIf(o.b.neighbours.all, func(n *neighbour) bool { return n.wants() && !n.peer.Seed })
	if o.b.hasLocalReader() {
		hosts++
	}
	return hosts/o.b.countStripes() - 1
}

// readerOfEachZone returns a candidate of each zone that wants the blob and has reached the origin, our
// own zone first. It leaves out the zones whose way to the origin leads through ours.
func (o *originReads) readerOfEachZone() []*member {
	readers := []*member{o.me}
	for _, m := range o.candidates() {
		n := m.in(o.b)
		if n == nil || !n.mayFetch() || m.Zone == detourZone {
			continue
		}
		isMeasured := n.near || o.distanceOf(m, o.ref) > 0
		if !isMeasured || o.isBehind(m, o.me, o.ref) {
			continue
		}
		i := slices.IndexFunc(readers, func(other *member) bool { return other.Zone == m.Zone })
		if i < 0 {
			readers = append(readers, m)
		} else if o.replacesReader(m, readers[i]) {
			readers[i] = m
		}
	}
	return readers
}

// replacesReader reports whether a node is to read for its zone in place of another. Idle nodes
// go first.
func (o *originReads) replacesReader(m, other *member) bool {
	if other == o.me {
		return !o.me.Seed
	}
	if m.readsOrigin != other.readsOrigin {
		return other.readsOrigin
	}
	return outranks(o.b.key, m, other)
}

// handleDelegate reads the pieces that a neighbour has delegated, as far as nobody has them.
func (o *originReads) handleDelegate(from *member, msg Delegate) {
	b := o.b
	isTrusted := from.in(b) != nil && !b.trust.rejects(from)
	if !isTrusted || !o.canReadRanges() || len(o.fetches) >= maxParallelFetches {
		return
	}
	first := PieceIndex(msg.Pieces.First)
	if n := b.runFrom(first, int(msg.Pieces.Count), o.lacksReader); n > 0 {
		o.fetchRun(first, n, FirstCopy).leasedBy = from.ID
	}
}

// isOrphaned reports whether the node that delegated a fetch is lost. The next holder of the lease
// then reads those pieces.
func (o *originReads) isOrphaned(f *fetch) bool {
	return f.leasedBy != "" && o.member(f.leasedBy) == nil
}
