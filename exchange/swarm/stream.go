package swarm

import (
	"slices"
	"time"
)

// A blob for which the store has no room goes through memory to the local readers, and to nobody
// else. StreamOnly begins that, at OpenBlob or at any time later. What the store has by then
// stays there and is served to peers, unless it came by ranges. Of the other pieces, this node fetches only those in a
// window ahead of each reader, and forgets them when the readers have passed. Peers do not hear
// of these pieces, and no lease is taken for them: nodes that store what they fetch go first, so
// that the origin and the pipes between zones still carry each byte once.

// stream is the windows of a blob that goes to local readers without being stored.
type stream struct {
	part
	suspect    bool   // what the store has may be damaged: it is for local readers alone
	kept       Bitmap // pieces in the store; the others that we have are in memory
	needed     Bitmap // pieces that readers have yet to get; pieceTable.target is the part due now
	searchedAt Time   // when we last looked for providers again
}

// streamLinger is how long the session of a streamed blob lasts without a local reader: the next
// one may find room in the store.
const streamLinger = 2 * time.Second

// WindowBytes returns the memory, in bytes, that the pieces of a streamed blob take at most. That
// is at least two pieces.
func WindowBytes(l Layout) int64 { return max(streamWindow, 2*l.PieceSize) }

// shares reports whether peers can get what this node fetches of the blob. If they cannot, the node
// takes no leases, passes nothing on and does not act as a seed, and stream.fetch brings the
// pieces. The other files need to know nothing else about streaming.
func (b *blob) shares() bool { return b.state != streaming }

// shared returns the pieces that peers may get from us.
func (b *blob) shared() Bitmap {
	switch {
	case b.stream.suspect:
		return NewBitmap(len(b.pieces))
	case b.state == streaming:
		return b.stream.kept
	}
	return b.have
}

// keeps reports whether to keep a piece that has come. A piece of a streamed blob is kept only if
// a reader needs it soon.
func (b *blob) keeps(i PieceIndex) bool {
	return b.state != streaming || b.stream.kept.Has(i) || b.target.Has(i)
}

// handleStreamOnly makes a session go on through memory, because the store has no room for the
// blob, could not write a piece of it, or could not make the whole durable.
func (st *stream) handleStreamOnly(e StreamOnly) {
	b := st.b
	switch {
	case !b.state.wanted(), b.state == verifying && !e.Suspect, b.state == streaming:
		return
	case b.state == verifying:
		b.neighbours.clearNews()
		b.leases.dropAllOf(b.cfg.Self) // nobody else gets what this node brings in
	}
	if b.size != e.Size {
		b.resize(e.Size)
	}
	b.becomeStreaming(e.Have, e.Suspect)
	b.endPeerRanges("")
	if len(b.readers) == 0 {
		b.giveUp(GaveUpStore)
		return
	}
	st.leaveToOthers()
	b.updateTarget()
	b.work()
}

// leaveToOthers ends this node's part in fetching the blob for the mesh: it gives back all leases,
// and if this node is a seed it refuses the peers that asked it for the blob.
func (st *stream) leaveToOthers() {
	b := st.b
	if b.forPeers {
		b.fetchForPeers(false)
		b.origin.refuseFetch(OriginUnreachable)
	}
	if st.awaitsOthers() {
		b.origin.stopFetches()
	}
	b.claims.release(ScopeOrigin)
	b.claims.release(ScopeZone)
	b.neighbours.greetAgain("")
}

// awaitsOthers reports whether another node is about to fetch the blob and store it. For
// ranges, only a seed is.
func (st *stream) awaitsOthers() bool {
	return st.b.discovery.awaitsSeeds() || !st.b.kind.onlyRanges() && slices.ContainsFunc(st.b.neighbours.all, (*neighbour).mayFetch)
}

// yields reports whether this node leaves the origin to a node that will store the blob.
func (b *blob) yields() bool {
	return b.state == streaming && b.stream.awaitsOthers() && !b.origin.unleased()
}

// chooseTarget chooses which of the pieces that readers have yet to read (unread) are fetched now:
// all or, for a streamed blob, a window ahead of each reader. Pieces that the readers have passed
// are then forgotten, and requests for them are cancelled.
func (st *stream) chooseTarget(unread Bitmap) {
	b := st.b
	if b.shares() {
		b.setTarget(unread)
		return
	}
	st.kept = st.kept.without(st.kept.without(b.have)) // some may have proved wrong, or be lost
	var passed Bitmap
	if b.fromRanges { // they can never be verified here, and a client that tries again needs new ones
		passed = st.kept.without(unread)
		st.kept = st.kept.without(passed)
	}
	st.needed = unread.without(st.kept)
	st.placeWindows(int(WindowBytes(b.layout) / b.layout.PieceSize))
	b.setPieces(b.have.without(b.have.without(st.kept).without(b.target)))
	for _, f := range slices.Clone(b.requests.all) {
		if !b.target.Has(f.piece) {
			b.requests.cancelPiece(f.piece)
		}
	}
	for _, f := range slices.Clone(b.origin.fetches) {
		st.shorten(f)
		if !st.awaits(f) {
			b.origin.stop(f)
		}
	}
	st.emit(SetWindow{Digest: b.digest, Now: b.target.Clone(), Later: st.needed.Clone(), Passed: passed})
}

// placeWindows chooses which pieces to keep in memory: the next ones of each reader, and no more
// than room in all.
func (st *stream) placeWindows(room int) {
	b := st.b
	target := NewBitmap(len(b.pieces))
	each := max(room/max(len(b.readers), 1), 1)
	for _, r := range b.readers {
		left := each
		for i, end := b.ahead(r); i < end && left > 0 && room > 0; i++ {
			if st.needed.Has(i) && !target.Has(i) {
				target.Set(i)
				left--
				room--
			}
		}
	}
	b.setTarget(target)
}

// shorten makes a fetch end before the window of another reader. The fetch moves at the pace of
// its own reader, so it would get there too late.
func (st *stream) shorten(f *fetch) {
	b := st.b
	gap := false
	for i := int(f.next - f.first); i < f.count; i++ {
		switch p := f.first + PieceIndex(i); {
		case b.origin.noRange || b.have.Has(p):
		case !b.target.Has(p):
			gap = gap || st.needed.Has(p)
		case gap:
			b.origin.shorten(f, i)
			return
		}
	}
}

// awaits reports whether a fetch from the origin still has to bring a piece that some reader
// needs.
func (st *stream) awaits(f *fetch) bool {
	for i := range f.count {
		if p := f.first + PieceIndex(i); st.needed.Has(p) && !st.b.have.Has(p) {
			return true
		}
	}
	return f.count == 0
}

// fetch requests what no peer of our zone has of a streamed blob.
func (st *stream) fetch() {
	if st.b.shares() {
		return
	}
	st.importPieces()
	if o := &st.b.origin; o.mayRead() && !st.b.yields() {
		st.passOn()
		st.readOrigin()
	}
}

// passOn hands the readers of ranges back to the driver if their next piece has to come from the origin.
func (st *stream) passOn() {
	b := st.b
	before := len(b.readers)
	for _, r := range slices.Clone(b.readers) {
		if p, end := b.ahead(r); p < end && r.mayPassOn && b.needsOrigin(p) {
			st.emit(PassOn{Digest: b.digest, Reader: r.id})
			b.removeReaders(func(o reader) bool { return o == r })
		}
	}
	if len(b.readers) < before {
		b.updateTarget()
	}
}

// readOrigin reads, without a lease, what the readers need next and no other node has or
// fetches. It requests far ahead: the driver takes as much as the window has room for.
func (st *stream) readOrigin() {
	b := st.b
	for _, r := range b.readers {
		p, missing := b.firstMissing(r)
		if !missing || r.mayPassOn || !b.needsOrigin(p) {
			continue
		}
		limit := max(parallelFetches, len(b.readers))
		if b.origin.noRange {
			limit = 1
		}
		if len(b.origin.fetches) >= limit {
			stopped := st.stopAhead()
			if !stopped {
				continue
			}
		}
		if b.origin.noRange {
			b.origin.request(FetchOrigin{Why: NoRoom})
		} else {
			b.origin.fetchRun(p, st.runLength(p, st.cfg.RunBytes), NoRoom)
		}
	}
}

// stopAhead stops one origin fetch that is too far ahead of the readers, and reports whether there
// was one. Such a fetch brings no piece of the present windows, and waits until the readers have
// moved on. Since the number of fetches is limited, a reader that needs another one now would wait
// for ever.
func (st *stream) stopAhead() bool {
	i := slices.IndexFunc(st.b.origin.fetches, func(f *fetch) bool { return f.count > 0 && !st.bringsNow(f) })
	if i >= 0 {
		st.b.origin.stop(st.b.origin.fetches[i])
	}
	return i >= 0
}

// bringsNow reports whether a fetch still brings a piece that is in a window.
func (st *stream) bringsNow(f *fetch) bool {
	for i := range f.count {
		if p := f.first + PieceIndex(i); st.b.pieces[p].fetch == uint32(f.id) && st.b.target.Has(p) {
			return true
		}
	}
	return false
}

// runLength returns how many pieces, from first on, one request to the origin is to read: those
// that a reader will need and nobody else has, up to the window of another reader. They take no
// more than the given bytes, but there may always be one.
func (st *stream) runLength(first PieceIndex, bytes int64) int {
	b := st.b
	n := 0
	for limit := b.piecesIn(bytes); n < limit; n++ {
		i := first + PieceIndex(n)
		beginsOtherWindow := n > 0 && b.target.Has(i) && !b.target.Has(i-1)
		if beginsOtherWindow || !st.needed.Has(i) || b.hasSource(i) {
			break
		}
	}
	return n
}

// importPieces requests from other zones what no neighbour in our zone has or is about to bring
// in. It stops reading from the origin if another node is about to fetch the blob and store it.
func (st *stream) importPieces() {
	b := st.b
	if len(b.origin.fetches) > 0 && b.yields() {
		b.origin.stopFetches()
	}
	still := st.now.Sub(b.progressAt)
	if still >= importIdle && st.now.Sub(st.searchedAt) >= st.cfg.ClaimTimeout && len(st.members.all) > 1 {
		st.searchedAt = st.now
		b.discovery.searchAgain()
	}
	wantedInZone := slices.ContainsFunc(b.neighbours.all, func(n *neighbour) bool { return n.near && n.wants() })
	leavesToNeighbour := wantedInZone && still < importIdle
	if !b.lacks(inOtherZones) || leavesToNeighbour || !b.imports.allowed() {
		return
	}
	b.imports.refresh()
	room := st.cfg.Imports - b.requests.far
	for k := range b.have.words {
		eachPiece(k, b.lacking(inOtherZones, k), func(p PieceIndex) bool {
			if n := b.imports.provider(p); n != nil && room > 0 {
				b.requests.start(p, n)
				room--
			}
			return room > 0
		})
	}
}
