package swarm

import (
	"slices"
	"time"
)

// One node reads a small blob, in one request. If that is slow, its zone's link is probably thin, and
// would also have to send the blob to all other zones. So the reader splits its stripe into short ones,
// which the readers of all zones share. Its own request ends once another reader has got a range.
//
// The reader announces the split with a Claim that releases the short stripes. It keeps its lease on the
// whole stripe, even if it reads no short stripe itself (leaveSplit). So a node that has missed the
// Claim does not read the blob again.

const (
	// A split wastes the bytes that are on their way in the stopped response. So a stripe is split only
	// if more than splitPieces of its pieces are left, and they would take longer than splitTime.
	splitTime   = 2 * time.Second
	splitPieces = 4
)

// splitIfSlow splits the whole stripes that this node has leased, if they take long and a node of another
// zone could read a part of them.
func (o *originReads) splitIfSlow(group []*member) {
	b := o.b
	if !o.suitsSplit() || !o.maySplit() || !o.isSlowAtWholeStripes() {
		return
	}
	couldHelp := func(n *neighbour) bool { return !n.near && n.wants() && slices.Contains(group, n.peer) }
	if !slices.ContainsFunc(b.neighbours.all, couldHelp) || !o.affordsSplit() {
		return
	}
	for u := range b.wholeStripes {
		if b.claims.stripes[u].state == granted && !b.split[u] {
			o.splitStripe(u)
		}
	}
	for _, n := range b.neighbours.all {
		o.tellSplit(n)
	}
}

// suitsSplit reports whether the blob is of a kind that this node splits. Only layers of images are
// split: a file may be replaced between two requests, and a signed link may work only once. A seed splits
// only a blob of one stripe, because two stripes are enough to share among a few seeds.
func (o *originReads) suitsSplit() bool {
	return o.b.layer.Number > 0 && (!o.me.Seed || o.b.wholeStripes == 1)
}

// affordsSplit reports whether more hosts want the blob than it has short stripes. The split then needs
// no more requests than they would make without the mesh. Races and retries come on top.
func (o *originReads) affordsSplit() bool {
	b := o.b
	hosts := countIf(b.neighbours.all, func(n *neighbour) bool { return n.wants() && !n.peer.Seed })
	if b.hasLocalReader() {
		hosts++
	}
	return hosts > b.stripeNumbers()-b.wholeStripes
}

// maySplit reports whether this node could read the blob in short stripes.
func (o *originReads) maySplit() bool { return o.b.state == fetching && o.b.perShort > 0 && !o.noRange }

// isSlowAtWholeStripes reports whether this node needs long for the whole stripes that it has leased. It
// cannot tell before TCP is up to speed.
func (o *originReads) isSlowAtWholeStripes() bool {
	b := o.b
	s := o.speed()
	hasQuickPieces := s.pieceTime != 0 && s.pieceTime < PassTime
	if hasQuickPieces || s.own.lasted(o.now) < s.startTime() {
		return false
	}
	var unread int64
	for p := range PieceIndex(len(b.pieces)) {
		leased := !b.isSplit(p) && b.claims.stripes[b.stripeOf(p)].state == granted
		requested := !b.isUnread(p) && !b.have.Has(p)
		if leased && (requested || b.needsOrigin(p)) {
			unread++
		}
	}
	rate := s.own.at(o.now) / float64(max(o.countFetches(), 1))
	return unread > splitPieces && timeFor(unread*b.layout.PieceSize, rate+1) > o.stretched(splitTime)
}

// splitStripe splits a whole stripe, and shortens each request for it to the piece that is arriving.
// Neighbours leave that piece alone if they have heard that it is arriving here.
func (o *originReads) splitStripe(whole int) {
	b := o.b
	first, n := b.stripe(uint32(whole))
	b.markSplit(whole)
	for _, f := range o.fetches {
		if f.leased() && f.left() > 1 && f.overlaps(first, n) {
			f.unsplit = max(f.unsplit, f.count)
			o.shorten(f, int(f.next-f.first)+1)
		}
	}
}

// endSplitRequests prolongs or stops each request that a split has shortened, when its piece has come.
func (o *originReads) endSplitRequests() {
	if !o.b.shares() {
		return
	}
	for _, f := range o.fetches {
		o.prolong(f)
	}
	o.stopIf(func(f *fetch) bool { return f.shortened && f.left() <= 0 })
}

// prolong lets a shortened request bring one more piece, unless a neighbour is getting one of the
// pieces that were cut off. Until a neighbour gets one, nothing proves that the origin answers
// ranges.
func (o *originReads) prolong(f *fetch) {
	done := int(f.next - f.first)
	rest := f.unsplit - done
	if f.left() > 0 || rest <= 0 || f.replacedAt != 0 {
		return
	}
	if o.noRange || o.b.runFrom(f.next, rest, o.b.needsOrigin) == rest {
		f.count = done + 1
		o.markCarried(f)
	}
}

// isSplitting reports whether a request from before a split is still open. No other one is made until it
// has ended, since the origin would send the same pieces in both.
func (o *originReads) isSplitting() bool {
	return o.b.shares() && slices.ContainsFunc(o.fetches, func(f *fetch) bool { return f.shortened && f.replacedAt == 0 })
}

// leasesSplitStripe reports whether this node has the lease on a whole stripe that is split.
func (o *originReads) leasesSplitStripe() bool {
	b := o.b
	for u := range min(b.wholeStripes, fewStripes) { // a larger blob is never split
		if b.split[u] && b.claims.stripes[u].state == granted {
			return true
		}
	}
	return false
}

// leaveSplit leaves a split stripe to the nodes that are nearer to the origin. It asks whether they
// know of the split, by claiming the short stripe that they would read first. If another node holds
// that stripe, this node keeps the lease on the whole one. If the claim is granted, the nearer nodes
// have probably missed the split. They need the lease on the whole stripe, so this node gives it back.
func (o *originReads) leaveSplit() {
	b := o.b
	short := b.claims.stripes[b.wholeStripes:]
	heldByOther := func(cl claim) bool { return cl.state == denied && cl.node != "" }
	switch {
	case slices.ContainsFunc(short, heldByOther):
		o.releaseAllButSplit()
	case slices.ContainsFunc(short, func(cl claim) bool { return cl.state == granted }):
		b.claims.release(ScopeOrigin)
	case !slices.ContainsFunc(short, func(cl claim) bool { return cl.state == pending }):
		o.claimFirstShort()
	}
}

// claimFirstShort claims the first short stripe that has a piece which only the origin can provide.
// If there is no such stripe, it claims nothing.
func (o *originReads) claimFirstShort() {
	b := o.b
	for u := b.wholeStripes; u < len(b.claims.stripes); u++ {
		if b.claims.stripes[u].open(o.now) && b.stripeNeedsOrigin(uint32(u)) {
			b.claims.request(ScopeOrigin, []uint32{uint32(u)})
			return
		}
	}
}

// releaseAllButSplit gives back the leases of this node, except those on whole stripes that are split.
func (o *originReads) releaseAllButSplit() {
	b := o.b
	var list []uint32
	for u, cl := range b.claims.stripes {
		isSplit := u < b.wholeStripes && b.split[u]
		if cl.state == granted && !isSplit {
			list = append(list, uint32(u))
		}
	}
	b.claims.releaseStripes(list)
}

// tellSplit tells a neighbour that wants the blob which short stripes are still to be read.
func (o *originReads) tellSplit(n *neighbour) {
	b := o.b
	if !n.asks || !o.maySplit() {
		return
	}
	var open []uint32
	for u := b.wholeStripes; u < len(b.claims.stripes); u++ {
		if b.claims.stripes[u].open(o.now) && b.stripeNeedsOrigin(uint32(u)) {
			open = append(open, uint32(u))
		}
	}
	if len(open) > 0 {
		o.send(n.peer.ID, Claim{Digest: b.digest, Scope: ScopeOrigin, State: ClaimRelease, Units: runsOf(open)})
	}
}

// noteSplit learns from a peer's Claim which whole stripes are split: those whose short stripes it names.
func (o *originReads) noteSplit(from *member, msg Claim) {
	b := o.b
	if msg.Scope != ScopeOrigin || !o.maySplit() || b.distrusted(from) {
		return
	}
	for u := uint32(b.wholeStripes); int(u) < len(b.claims.stripes); u++ {
		names := func(run Units) bool { return u >= run.First && u-run.First < run.Count }
		if first, _ := b.stripe(u); !b.isSplit(first) && slices.ContainsFunc(msg.Units, names) {
			o.splitStripe(int(first) / b.perStripe)
			b.wake = o.now
		}
	}
}
