package swarm

import "slices"

// Rarest first gives neighbours different pieces, which they can then trade. A host that pulls alone
// has nobody to trade with. It fetches in order, so that its clients read while the blob downloads.

// pullsAlone reports whether no neighbour lacks pieces of the blob. A host does not count seeds,
// which get their pieces from the origin or from each other.
func (rs *requests) pullsAlone() bool {
	return !slices.ContainsFunc(rs.b.neighbours.all, func(n *neighbour) bool {
		return n.lacksPieces() && (rs.cfg.Seed || !n.peer.Seed)
	})
}

// takesInOrder reports whether a neighbour is asked for the pieces that clients need next. A neighbour
// that lags is not, because clients would wait for each of its pieces.
func (rs *requests) takesInOrder(n *neighbour) bool {
	keepsPace := !n.peer.slow && !n.peer.lags()
	return n.near && keepsPace && rs.pullsAlone()
}

// nextInOrder returns the piece of a set that is the shortest way ahead of a local reader. If no reader
// needs any, it returns the first piece. At least one piece of the set must be missing here and
// available in our zone.
func (b *blob) nextInOrder(of Bitmap) PieceIndex {
	next, least := b.firstLacking(0, of), PieceIndex(len(b.pieces))
	for _, r := range b.readers {
		first, end := b.ahead(r)
		if p := b.firstLacking(first, of); p < end && p-first < least {
			next, least = p, p-first
		}
	}
	return next
}
