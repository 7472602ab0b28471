package swarm

import "slices"

// blobs yields the blobs of the image that are being fetched, the latest first.
func (r *race) blobs(yield func(*blob) bool) {
	for _, b := range slices.Backward(r.scheduled) {
		if b.state == fetching && b.origin.ref == r.image && !yield(b) {
			return
		}
	}
}

// countFetches counts this node's requests to the origin for the image.
func (r *race) countFetches() (n int) {
	for b := range r.blobs {
		n += len(b.origin.fetches)
	}
	return n
}

// raceOrder lists the kinds of pieces in the order in which a race reads them: first those that
// nobody has, and last those that a peer is sending.
var raceOrder = []func(*blob, PieceIndex) bool{
	(*blob).needsOrigin,
	func(b *blob, p PieceIndex) bool { return !b.underWay(p) && !b.avail.near.Has(p) },
	func(b *blob, p PieceIndex) bool { return !b.underWay(p) },
	(*blob).isUnread,
}

// mayRace reports whether a piece is wanted, and no request of this node may still come to it.
func (b *blob) mayRace(p PieceIndex) bool { return b.wants(p) && !b.origin.isDelegated(p) }

// cannotWait reports whether a race reads an awaited piece before all others: nobody brings it, or its
// client is about to give up.
func (b *blob) cannotWait(p PieceIndex) bool {
	return b.needsOrigin(p) || b.isUnread(p) && b.awaited.waitsOver(2*nearlyDone)
}

// isUnread reports whether this node has not requested a piece from the origin.
func (b *blob) isUnread(p PieceIndex) bool { return b.pieces[p].fetch == 0 }

// request reads one run of about so many bytes from the origin. It returns a nil fetch if there is
// nothing to read. Other readers work from the start of a blob, so the run is taken from the end,
// unless a client has waited long. A short piece shows no rate, so a step of a race takes one only
// for such a client.
func (r *race) request(bytes int64, why Reason) (*blob, *fetch) {
	awaited, f := r.requestAwaited(bytes, why, (*blob).cannotWait)
	if f != nil {
		return awaited, f
	}
	for _, fits := range raceOrder {
		for b := range r.blobs {
			ok := func(p PieceIndex) bool {
				_, n := b.layout.Span(p)
				tooShortToTime := why == TimesOrigin && n < MinPieceSize
				return b.mayRace(p) && fits(b, p) && !tooShortToTime
			}
			if first, n := b.lastRun(b.piecesIn(bytes), ok); n > 0 && b.origin.canReadRanges() {
				return b, b.origin.fetchRun(first, n, why)
			}
		}
	}
	return r.requestAwaited(bytes, why, (*blob).isUnread)
}

// requestAwaited is request for a run that begins where a client has waited too long.
func (r *race) requestAwaited(bytes int64, why Reason, fits func(*blob, PieceIndex) bool) (*blob, *fetch) {
	for b := range r.blobs {
		if !b.origin.canReadRanges() || !b.awaited.waitsOver(racePatience) || len(b.origin.fetches) > maxParallelFetches {
			continue
		}
		ok := func(p PieceIndex) bool { return b.mayRace(p) && fits(b, p) }
		if n := b.runFrom(b.awaited.piece, b.piecesIn(bytes), ok); n > 0 {
			return b, b.origin.fetchRun(b.awaited.piece, n, why)
		}
	}
	return nil, nil
}

func (t *pieceTable) piecesIn(bytes int64) int { return max(int(bytes/t.layout.PieceSize), 1) }

// lastRun returns the last run of limit pieces for which ok holds, or else the longest.
func (t *pieceTable) lastRun(limit int, ok func(PieceIndex) bool) (first PieceIndex, n int) {
	for p, run := len(t.pieces)-1, 0; p >= 0 && n < limit; p-- {
		run++
		if !ok(PieceIndex(p)) {
			run = 0
		} else if run > n {
			first, n = PieceIndex(p), run
		}
	}
	return first, n
}

// wantedBytes returns about how many bytes the session has yet to fetch.
func (t *pieceTable) wantedBytes() int64 {
	return min(int64(t.wantedPieces())*t.layout.PieceSize, t.size)
}
