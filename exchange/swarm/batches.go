package swarm

import (
	"slices"
	"time"
)

// If all neighbours hear of a new piece at once, all ask its only holder, and most are refused. So
// while the links of a zone have room, a piece goes round a ring: only the next host hears of it at
// once. The others hear of it with a batch of pieces, which most of them have by then.

const (
	// maxBatch is how many pieces a batch may have.
	maxBatch = 16
	// maxBatchWait is how long the first of them waits.
	maxBatchWait = 200 * time.Millisecond
)

// batch is the pieces of which only the next host in the ring has heard.
type batch struct {
	pieces []PieceIndex
	since  Time
}

// batchSize returns how many pieces are announced to the neighbours at a time. Batches shrink
// towards both ends of a blob, where clients wait for each hop.
func (ns *neighbourhood) batchSize() int {
	b := ns.b
	if !ns.isOneSmallZone() {
		return 1 // hosts know too few of each other for a ring, or need the news to import
	}
	if b.state != fetching || b.isSparse() || ns.linksAreFull() {
		return 1
	}
	if slices.ContainsFunc(ns.all, func(n *neighbour) bool { return n.peer.Unreachable }) {
		return 1 // hosts behind NAT form no ring
	}
	if b.origin.readsUnleased {
		return 1 // without a lease, only announcements keep others from reading the same pieces
	}
	return min(maxBatch, b.missing/2, b.have.Count())
}

// passesWhole reports whether pieces go round the ring whole, although they take long to arrive
// here. In a ring they take long because the origin is slow or processors are busy, so passing on
// single blocks would only add work.
func (ns *neighbourhood) passesWhole() bool {
	slowest := max(ns.fullPieceTime, ns.b.origin.speed().pieceTime)
	return slowest < stillTime && ns.batchSize() >= maxBatch/4
}

// nextInRing returns the first host after this one that lacks one of some pieces, or nil.
func (ns *neighbourhood) nextInRing(list []PieceIndex) (next *neighbour) {
	distance := func(n *neighbour) uint64 { return n.peer.key - ns.me.key }
	for _, n := range ns.all {
		inRing := n.isDirect() && n.wants() && !n.peer.Seed
		if !inRing || !n.lacksAny(list) {
			continue
		}
		if next == nil || distance(n) < distance(next) {
			next = n
		}
	}
	return next
}

// tellPieces announces new pieces, which may be none, and the batch if it is due.
func (ns *neighbourhood) tellPieces(news []PieceIndex) {
	if len(ns.batch.pieces) == 0 {
		ns.batch.since = ns.now
	}
	ns.batch.pieces = append(ns.batch.pieces, news...)
	if len(ns.batch.pieces) == 0 {
		return
	}
	if len(ns.batch.pieces) < ns.batchSize() && ns.now.Sub(ns.batch.since) < maxBatchWait {
		if len(news) > 0 {
			next := ns.nextInRing(news)
			ns.sendHave(news, func(n *neighbour) bool { return n == next })
		}
		return
	}
	ns.sendHave(ns.batch.pieces, func(*neighbour) bool { return true })
	ns.batch.pieces = ns.batch.pieces[:0]
}

// sendHave announces pieces to the neighbours that match, unless they have all of them.
func (ns *neighbourhood) sendHave(list []PieceIndex, match func(*neighbour) bool) {
	var msg Message = Have{Digest: ns.b.digest, Load: ns.uploads.load(), Pieces: runsOf(list)}
	for _, n := range ns.all {
		if match(n) && n.lacksAny(list) {
			ns.send(n.peer.ID, msg)
		}
	}
}

// lacksAny reports whether a neighbour may lack one of some pieces, or a part of one.
func (n *neighbour) lacksAny(list []PieceIndex) bool {
	return n.have.Len() == 0 || slices.ContainsFunc(list, func(p PieceIndex) bool { return !n.hasWhole(p) })
}
