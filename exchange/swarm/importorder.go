package swarm

import (
	"math/bits"
	"slices"
)

// Zones that import the same piece at the same time take it twice from its source, whose line may be
// the bottleneck. So each zone takes the pieces of its own turn from the start of the blob, and those
// of other zones from the end, which those zones will reach last.

// importOrder is an order in which to go through the pieces of a blob. It wraps around.
type importOrder struct {
	word      int // of the bitmaps; the order begins at its start
	backwards bool
}

// choosePieces returns up to room pieces to claim. It begins with pieces for which a local reader
// waits. Next are those for which it is our zone's turn, then one for each fast connection, and then
// all others.
func (im *imports) choosePieces(room int) (list []uint32) {
	b := im.b
	take := func(p PieceIndex, s *source) bool {
		if len(list) == room || slices.Contains(list, uint32(p)) {
			return false
		}
		s.active++
		list = append(list, uint32(p))
		return true
	}
	for p := range b.nextForReaders {
		if s := im.sourceForAwaited(p); s != nil {
			take(p, s)
		}
	}
	order := importOrder{word: im.firstWord()}
	takeAll := func(ok func(PieceIndex, *source) bool) {
		for p := range im.importable(order, b.avail.far) {
			if len(list) == room || !im.room() {
				return
			}
			if s := im.sourceFor(p); s != nil && ok(p, s) {
				take(p, s)
			}
		}
	}
	if im.takesTurns() {
		takeAll(im.isOurTurn)
		order.backwards = true
	}
	for _, n := range b.neighbours.all {
		if !im.hasWarmRoom(n) {
			continue
		}
		s := im.source(n.peer)
		for p := range im.importable(order, n.have) {
			if b.claims.ofPiece(p).open(im.now) && im.mayLeave(p, s) && take(p, s) {
				break
			}
		}
	}
	takeAll(func(PieceIndex, *source) bool { return true })
	return list
}

// takesTurns reports whether this node imports the pieces of our zone's turn first. If many nodes
// did that, each would open too many lines.
func (im *imports) takesTurns() bool {
	return len(im.sources) > 1 && im.importers() < importersPerZone/2
}

// sourceForAwaited is sourceFor for a piece that a local reader waits for. The readers of other zones
// probably wait for it too, so it is left to the zone whose turn it is for a moment.
func (im *imports) sourceForAwaited(p PieceIndex) *source {
	b := im.b
	if b.lacking(inOtherZones, int(p/64))&(1<<(p%64)) == 0 {
		return nil
	}
	s := im.sourceFor(p)
	if s != nil && im.takesTurns() && !im.isOurTurn(p, s) && b.price.mayWait(p, slack) {
		return nil
	}
	return s
}

// hasWarmRoom reports whether a neighbour of another zone may be asked now, on a fast connection.
func (im *imports) hasWarmRoom(n *neighbour) bool {
	if n.near || n.count == 0 || !im.isWarm(n) || !im.mayAsk(n) {
		return false
	}
	s := im.source(n.peer)
	return s.room() && !(n.peer.Seed && im.sparesSeeds(s))
}

// firstWord returns the word of the bitmaps at which the search for pieces to import begins. A node
// that imports alone goes in order, as clients read. Several would all claim the same pieces, so
// they begin at random places.
func (im *imports) firstWord() int {
	words := len(im.b.have.words)
	return (int(im.b.firstAwaited())/64 + im.rng.IntN(min(words, im.importers()))) % words
}

// importable yields the pieces of a set that have to come from other zones.
func (im *imports) importable(order importOrder, of Bitmap) func(func(PieceIndex) bool) {
	return func(yield func(PieceIndex) bool) {
		words := len(of.words)
		for i := range words {
			if order.backwards {
				i = words - 1 - i
			}
			k := (order.word + i) % words
			for w := of.words[k] & im.b.lacking(inOtherZones, k); w != 0; {
				bit := bits.TrailingZeros64(w)
				if order.backwards {
					bit = bits.Len64(w) - 1
				}
				if !yield(PieceIndex(64*k + bit)) {
					return
				}
				w &^= 1 << bit
			}
		}
	}
}
