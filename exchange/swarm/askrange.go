package swarm

import (
	"cmp"
	"slices"
	"time"
)

// A seed reads ranges for its hosts as it reads whole blobs, but only the pieces that cover them. So
// it does not matter how a client cuts a download into ranges: each piece leaves the origin once, also
// if the hosts have no room for it or cannot reach the origin.

// maxPeerRanges is how many ranges of one blob a seed reads for peers at a time. The seed ignores
// further ranges, and their peers ask again.
const maxPeerRanges = 256

// rangeAsks is what a session for ranges has asked a seed for.
type rangeAsks struct {
	part
	to      PeerID
	pieces  Bitmap // asked for since sinceAt
	sinceAt Time
	waitsAt Time // since when readers have waited for the seed's next piece; 0: they do not wait
	whole   bool // the seed is asked for the whole blob instead: see noteRefusal
}

// lateSeedTime is how long this node reads small ranges itself after its seed was late with one.
const lateSeedTime = time.Minute

// seed returns the seed that reads our ranges, nil if this node reads them itself. All hosts of a zone
// choose the same one. A seed of another zone would delay each read, so it is asked only if this node
// cannot read the origin or keep the whole blob.
func (ra *rangeAsks) seed() *member {
	b := ra.b
	seeds := b.discovery.willingSeeds()
	if b.origin.ref.Zero() || slices.Contains(seeds, ra.me) {
		return nil
	}
	far := func(m *member) bool { return m.Zone != ra.cfg.Zone }
	near := slices.DeleteFunc(slices.Clone(seeds), far)
	canReadItself := b.origin.works() && b.shares()
	if len(near) > 0 || canReadItself && b.kind == ranges {
		seeds = near
	}
	seed := topRanked(b.key, seeds)
	late := seed != nil && ra.now < seed.lateUntil
	if late && canReadItself && !slices.ContainsFunc(b.readers, b.isLarge) {
		return nil // no race can help with a piece or two, and a lazy puller waits for each of them
	}
	return seed
}

// isLarge reports whether the range of a reader has more than a few pieces.
func (b *blob) isLarge(r reader) bool { return r.limit(b.size)-r.start > fewPieces*b.layout.PieceSize }

// notePiece ends the wait for the seed.
func (ra *rangeAsks) notePiece() { ra.waitsAt = 0 }

// send asks the seed for the pieces that readers need and no neighbour has. It asks again after
// claimRetry, because the seed may have lost them.
func (ra *rangeAsks) send() {
	b := ra.b
	if !b.kind.onlyRanges() || !b.discovery.done() {
		return
	}
	seed := ra.seed()
	if seed == nil || b.satisfied() {
		ra.waitsAt = 0
		return
	}
	if ra.waitsAt != 0 && ra.now.Sub(ra.waitsAt) > ra.stretched(slack) {
		seed.own().lateUntil = ra.now.Add(lateSeedTime)
	}
	if seed.ID != ra.to || ra.now.Sub(ra.sinceAt) >= claimRetry {
		ra.to = seed.ID
		ra.pieces = NewBitmap(len(b.pieces))
		ra.sinceAt = ra.now
	}
	for _, r := range b.readers {
		if off, end := ra.take(r); off < end {
			if ra.whole {
				off, end = 0, 0
			}
			b.discovery.askSeedFor(seed, off, end)
			ra.waitsAt = cmp.Or(ra.waitsAt, ra.now)
		}
	}
}

// noteRefusal handles a seed's refusal of a range. It reports whether this node asks the seed again
// at once, for the whole blob. That may succeed, because no seed reads ranges from a mirror that
// this host lacks.
func (ra *rangeAsks) noteRefusal(why OriginErrorKind) bool {
	isRest := func(r reader) bool { return r.kind == restOfBlob }
	if ra.whole || why != OriginRefused || !slices.ContainsFunc(ra.b.readers, isRest) {
		return false
	}
	ra.whole = true
	ra.to = ""
	return true
}

// take returns the bytes of a reader's range that the seed has to be asked for now, and notes them
// as asked for.
func (ra *rangeAsks) take(r reader) (off, end int64) {
	b := ra.b
	for i, last := b.ahead(r); i < last; i++ {
		if ra.pieces.Has(i) || b.hasSource(i) {
			continue
		}
		ra.pieces.Set(i)
		start, n := b.layout.Span(i)
		if end == 0 {
			off = start
		}
		end = start + n
	}
	return off, end
}

// isRange reports whether a peer asks for a range only.
func (a ask) isRange() bool { return a.End > 0 }

// addPeerRange makes this seed fetch a range for a peer, as it would for a local reader.
func (b *blob) addPeerRange(a ask) {
	b.addRange(reader{kind: peerRange, peer: a.from.ID, start: a.Off, off: a.Off, end: a.End})
}

// addRange adds a range that no local client reads. It lasts until its pieces are here.
func (b *blob) addRange(r reader) {
	covers := func(o reader) bool { return o.kind != localReader && o.off <= r.off && r.end <= o.end }
	if !b.state.incomplete() || len(b.readers) >= maxPeerRanges || slices.ContainsFunc(b.readers, covers) {
		return
	}
	b.addReader(r)
	b.updateTarget()
	b.endServedRanges()
	b.work()
}

// addRest makes a session for ranges fetch all pieces, for as long as it lasts.
func (b *blob) addRest() {
	if b.kind.onlyRanges() && b.shares() {
		b.discovery.forgetRefusals() // see noteRefusal
		b.addRange(reader{kind: restOfBlob, end: b.size})
	}
}

// endServedRanges forgets each range that no local client reads, once all its pieces are here.
func (b *blob) endServedRanges() {
	b.removeReaders(func(r reader) bool {
		if r.kind == localReader || b.size < 0 {
			return false
		}
		first, end := b.ahead(r)
		return b.runFrom(first, int(end-first), b.have.Has) == int(end-first)
	})
}

// endPeerRanges forgets the ranges that one peer has asked for. If id is empty, it forgets all ranges
// that no local client reads.
func (b *blob) endPeerRanges(id PeerID) {
	b.removeReaders(func(r reader) bool { return r.kind != localReader && (id == "" || r.peer == id) })
}
