package swarm

// A stripe is the run of pieces that one lease lets a node read from the origin. A whole stripe has
// Config.StripeBytes. Those of a small blob may be split into short ones (split.go).
//
// Whole stripes are numbered from 0, and short ones from the number after the last whole one. The number
// of a stripe that is not in use names no pieces. A whole stripe is in use until it is split, and its
// short stripes are in use from then on.

const (
	// fewStripes is how many whole stripes a small blob has at most. Zones can share a larger one as it is.
	fewStripes = 2
	// shortStripes is into how many short stripes a small blob is cut at most.
	shortStripes = 8
)

// striping says how the pieces of a blob form stripes.
type striping struct {
	wholeStripes int // how many there are
	perStripe    int // pieces of a whole stripe
	perShort     int // pieces of a short stripe; 0 if the blob has none
	split        [fewStripes]bool
}

// newStriping returns the striping of a blob whose whole stripes have about stripeBytes.
func newStriping(l Layout, stripeBytes int64) striping {
	s := striping{perStripe: max(int(stripeBytes/l.PieceSize), 4)}
	s.wholeStripes = (l.Pieces() + s.perStripe - 1) / s.perStripe
	short := s.perStripe
	for short%2 == 0 && short/2 >= fewPieces && short/2*shortStripes >= l.Pieces() {
		short /= 2
	}
	if s.wholeStripes <= fewStripes && short < min(s.perStripe, l.Pieces()) {
		s.perShort = short
	}
	return s
}

// isSplit reports whether the whole stripe that has a piece is split.
func (s *striping) isSplit(p PieceIndex) bool { return s.perShort > 0 && s.split[int(p)/s.perStripe] }

// markSplit replaces a whole stripe by its short ones.
func (t *pieceTable) markSplit(whole int) { t.split[whole] = true }

// forgetSplits makes all stripes whole again.
func (t *pieceTable) forgetSplits() { t.split = [fewStripes]bool{} }

// stripeNumbers returns how many numbers the stripes take, whether they are in use or not.
func (t *pieceTable) stripeNumbers() int {
	if t.perShort == 0 {
		return t.wholeStripes
	}
	return t.wholeStripes + (len(t.pieces)+t.perShort-1)/t.perShort
}

// stripeOf returns the number of the stripe that has a piece.
func (t *pieceTable) stripeOf(p PieceIndex) uint32 {
	if int(p) < len(t.pieces) && t.isSplit(p) {
		return uint32(t.wholeStripes + int(p)/t.perShort)
	}
	return uint32(int(p) / t.perStripe)
}

// stripe returns the first piece of a stripe, and how many pieces it has: none unless it is in use.
func (t *pieceTable) stripe(unit uint32) (first PieceIndex, n int) {
	if int64(unit) >= int64(t.stripeNumbers()) {
		return 0, 0
	}
	first, n = PieceIndex(int(unit)*t.perStripe), t.perStripe
	if int(unit) >= t.wholeStripes {
		first, n = PieceIndex((int(unit)-t.wholeStripes)*t.perShort), t.perShort
	}
	if t.stripeOf(first) != unit {
		return first, 0
	}
	return first, min(n, len(t.pieces)-int(first))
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
