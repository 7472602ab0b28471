package swarm

import "slices"

// A piece can be checked against the blob's digest only together with all others. Leftovers are pieces
// that nobody is about to check in that way: clients have read them as ranges, or their pull has ended
// early. One bad response may be among them, and would fail every later pull that used it.
//
// So a session for the whole blob reads these pieces again. It takes leftovers only if there is no
// other source. Of its own pieces it keeps those of an interrupted pull, as clients do
// when they resume. Sessions for ranges use leftovers, because the node checks the digest once it has
// all pieces. A node that has no room for the whole blob can never do that. So once its clients have
// asked for most of such a blob, it takes leftovers only from seeds.

// hasLeftovers reports whether our pieces are leftovers. A complete set of pieces does not count as
// leftovers, because it has been verified or soon will be.
func (b *blob) hasLeftovers() bool {
	if b.state == partial {
		return b.missing > 0
	}
	return b.state.wanted() && b.kind.onlyRanges()
}

// passesOver reports whether this node ignores the pieces of a neighbour for as long as there is
// another source. It does so if they are leftovers, or date from before a repair. This node then
// does not wait for that neighbour to fetch the blob either.
func (tr *trust) passesOver(n *neighbour) bool {
	if tr.mayHaveWrongPiece(n) {
		return true
	}
	switch {
	case n == nil || !n.leftovers:
		return false
	case !tr.b.state.wanted() || tr.takesLeftovers:
		return false
	case tr.b.kind == oversizedDownload:
		return !n.peer.Seed // a seed may verify the blob
	}
	return !tr.b.kind.onlyRanges()
}

// wants reports whether a neighbour fetches the blob, and this node can use what it fetches.
func (n *neighbour) wants() bool {
	return n.asks && !n.b.trust.passesOver(n) && !n.b.trust.rejects(n.peer)
}

// forgetPassedOver ignores the pieces that neighbours have announced, if they are now passed over.
func (ns *neighbourhood) forgetPassedOver() {
	for _, n := range ns.all {
		if ns.b.trust.passesOver(n) {
			ns.forgetHave(n)
			ns.b.requests.cancelPeer(n.peer)
		}
	}
}

// fallBackToLeftovers lets the session use all leftovers, our own too, if neither the origin nor a peer
// supplies the rest of the blob. It reports whether it has just done so.
func (tr *trust) fallBackToLeftovers() bool {
	b := tr.b
	if tr.takesLeftovers || !b.lacksSource() {
		return false
	}
	hasOwn := b.fromRanges && !b.kind.onlyRanges() && b.shares()
	if !hasOwn && !slices.ContainsFunc(b.neighbours.all, tr.passesOver) {
		return false
	}
	tr.takesLeftovers = true
	if hasOwn {
		tr.emit(ReuseStale{Digest: b.digest})
	}
	b.neighbours.greetKnown()
	b.discovery.awaitGreetings()
	return true
}

// lacksSource reports whether the session needs pieces that neither the origin nor a peer supplies.
func (b *blob) lacksSource() bool {
	switch {
	case b.state == opening || b.behind: // it has not tried yet
		return false
	case len(b.requests.all) > 0 || !b.origin.failsAll():
		return false
	case !b.discovery.done() || b.offered():
		return false
	}
	return !b.satisfied() && !b.hasReadAll()
}

// failsAll reports whether the origin has failed this node and the seeds, or has sent none of them
// anything for some seconds.
func (o *originReads) failsAll() bool {
	failed := o.dead || o.ref.Zero() || o.tries > o.cfg.OriginRetries
	silent := o.b.stillFor() > o.stretched(nearlyDone) || o.b.pause.isLong()
	nobodyReads := failed && len(o.fetches) == 0 && !o.b.discovery.awaitsSeeds()
	return nobodyReads || silent
}

// staleRanges returns our pieces that a session for the whole blob reads again: those of ranges, except
// the ones that are being read now.
func (b *blob) staleRanges() Bitmap {
	stale := NewBitmap(len(b.pieces))
	if !b.fromRanges || b.missing == 0 {
		return stale
	}
	for i := range PieceIndex(len(b.pieces)) {
		if b.have.Has(i) && (b.state != fetching || !b.isInRange(i)) {
			stale.Set(i)
		}
	}
	return stale
}

// isInRange reports whether a piece belongs to the range of a client, which may have passed it.
func (b *blob) isInRange(p PieceIndex) bool {
	return slices.ContainsFunc(b.readers, func(r reader) bool {
		return r.kind != restOfBlob && p >= b.layout.Piece(max(r.start, 0)) && int64(p)*b.layout.PieceSize < r.limit(b.size)
	})
}

// forgetStaleRanges makes the pieces of staleRanges missing, and returns them.
func (b *blob) forgetStaleRanges() Bitmap {
	stale := b.staleRanges()
	if stale.Count() > 0 {
		b.setPieces(b.have.without(stale))
		b.neighbours.clearNews()
	}
	return stale
}

// reserveWhole makes a blob that is open for ranges take all pieces.
func (b *blob) reserveWhole() {
	b.becomeWhole()
	b.emit(ReserveBlob{Digest: b.digest, Stale: b.forgetStaleRanges()})
}

// tellVerified tells neighbours that the blob is verified here, if they may have passed our pieces over,
// or have leftovers that they can now compare with ours.
func (ns *neighbourhood) tellVerified(hadLeftovers bool) {
	for _, n := range ns.all {
		if hadLeftovers || n.leftovers || n.repairing {
			ns.send(n.peer.ID, ns.b.hello(true))
		}
	}
}
