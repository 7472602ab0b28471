package swarm

// A stripe is the run of pieces that one lease lets a node read from the origin. It has about
// Config.StripeBytes, and at least four pieces.

// piecesPerStripe returns how many pieces a stripe has, unless it is the last one.
func piecesPerStripe(l Layout, stripeBytes int64) int { return max(int(stripeBytes/l.PieceSize), 4) }

// countStripes returns how many stripes the blob has.
func (t *pieceTable) countStripes() int {
	if len(t.pieces) == 0 {
		return 0
	}
	return (len(t.pieces) + t.perStripe - 1) / t.perStripe
}

// stripeOf returns the number of the stripe that has a piece.
func (t *pieceTable) stripeOf(p PieceIndex) uint32 { return uint32(int(p) / t.perStripe) }

// stripe returns the first piece of a stripe, and how many pieces it has: none if it is beyond the end.
func (t *pieceTable) stripe(unit uint32) (first PieceIndex, n int) {
	if int64(unit) >= int64(t.countStripes()) {
		return 0, 0
	}
	first = PieceIndex(int(unit) * t.perStripe)
	return first, min(t.perStripe, len(t.pieces)-int(first))
}

// stripeNeedsOrigin reports whether a stripe has a piece that only the origin can provide.
func (t *pieceTable) stripeNeedsOrigin(u uint32) bool {
	first, n := t.stripe(u)
	for i := range n {
		if t.needsOrigin(first + PieceIndex(i)) {
			return true
		}
	}
	return false
}
