package swarm

import "time"

// awaitedPiece is the piece for which the first local reader waits.
type awaitedPiece struct {
	part
	piece PieceIndex // the number of pieces if nobody waits
	since Time
}

// slack is how long a client may wait for a piece so that the piece crosses a link only once.
const slack = time.Second

func (a *awaitedPiece) update() {
	b := a.b
	p := b.firstAwaited()
	isNewWait := p != a.piece || a.since == 0
	waitCounts := b.size >= 0 && b.origin.works()
	if isNewWait || !waitCounts {
		a.piece, a.since = p, a.now
	}
}

// mayWait reports whether one client reads the whole blob, and has waited for a piece for less than d.
func (a *awaitedPiece) mayWait(p PieceIndex, d time.Duration) bool {
	b := a.b
	fetchesAll := b.state == fetching && b.kind == whole
	timed := fetchesAll && len(b.readers) == 1 && b.origin.works()
	return timed && (p != a.piece || a.now.Sub(a.since) < d)
}

// waitsOver reports whether a client has waited for its piece for longer than d.
func (a *awaitedPiece) waitsOver(d time.Duration) bool {
	return int(a.piece) < len(a.b.pieces) && a.now.Sub(a.since) > a.stretched(d)
}

// isStuck reports whether a client has waited long for a piece that this node leaves to its peers.
func (a *awaitedPiece) isStuck() bool {
	return a.waitsOver(nearlyDone) && a.b.pieces[a.piece].fetch == 0
}
