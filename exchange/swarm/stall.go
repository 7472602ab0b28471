package swarm

import (
	"slices"
	"time"
)

// lastResortTurn is the time between two nodes that go to the origin as a last resort.
const lastResortTurn = 500 * time.Millisecond

// checkProgress ends a session that nobody reads or that cannot go on. After a long time without
// progress it lets this node read from the origin without a lease, because the node that should
// have read the blob has failed to.
func (b *blob) checkProgress() {
	if !b.state.incomplete() {
		return
	}
	b.shareProgress(b)
	if b.abandoned() {
		if !b.origin.awaitedByPeers() {
			b.giveUp(GaveUpAbandoned)
			return
		}
		b.fetchForPeers(true) // others wait for what we have read
	}
	if b.trust.fallBackToLeftovers() {
		b.progressed()
		return
	}
	if len(b.origin.fetches) > 0 || b.state == opening {
		return
	}
	if b.hasReadAll() && b.now.Sub(b.active) > b.cfg.Linger {
		b.giveUp(GaveUpAbandoned) // the store keeps the pieces
		return
	}
	if b.satisfied() || b.hasReadAll() {
		b.progressed()
		b.claims.release(ScopeOrigin) // we need no more of them, but others may
		return
	}
	if b.behind {
		b.progressed() // this node holds the blob back itself, so the wait is no stall
	}
	if len(b.requests.all) > 0 {
		return
	}
	still := b.stalledFor()
	noSource := b.origin.dead || b.origin.ref.Zero() && len(b.neighbours.all) == 0
	if !noSource && b.neighbours.allOnlyWait() {
		b.discovery.searchFurther()
		noSource = true
	}
	failed := noSource && b.peersHaveNothing() || still > StallTime
	if failed || still > StallTime/2 {
		forgiven := b.neighbours.forgiveSlow()
		if forgiven {
			b.progressed()
			return
		}
	}
	if failed {
		b.giveUp(GaveUpOrigin)
		return
	}
	if b.isLastResort() && b.now >= b.origin.notBefore && !b.origin.ref.Zero() {
		b.origin.beginBypass()
		b.neighbours.distrustBusy()
	}
}

// peersHaveNothing reports whether the search is over, no neighbour offers a missing piece, and no seed
// may fetch the blob.
func (b *blob) peersHaveNothing() bool {
	return b.discovery.done() && !b.offered() && !b.discovery.awaitsSeeds()
}

// shareProgress counts the bytes of other blobs of the image as progress of this one, because layers
// take turns on a thin link.
func (s *session) shareProgress(b *blob) {
	if s.stillFor() < stillTime/2 {
		return // this spares a scan of all blobs
	}
	for _, other := range s.scheduled {
		if other.bytesAt > s.imageAt && sameImage(other, b) {
			s.imageAt = other.bytesAt
		}
	}
}

// stillFor returns for how long neither the session nor its image has made progress.
func (s *session) stillFor() time.Duration { return s.now.Sub(max(s.progressAt, s.imageAt)) }

// stalledFor is stillFor without a wait for the zone's budget.
func (s *session) stalledFor() time.Duration { return min(s.stillFor(), s.budget.sinceSpent()) }

// hasReadAll reports whether a seed that only reads for other zones has nothing left to do: all that it
// lacks is in other zones.
func (b *blob) hasReadAll() bool {
	if !b.readsOnly || b.state != fetching {
		return false
	}
	return len(b.requests.all) == 0 && !b.lacks(atOriginOnly) && !b.lacks(inZone)
}

// abandoned reports whether the local readers have been gone for so long that the session ends. A
// seed goes on with a whole blob, unless the origin sends nothing and no peer waits any more.
func (b *blob) abandoned() bool {
	read := slices.ContainsFunc(b.readers, func(r reader) bool { return r.kind != restOfBlob })
	unreadFor := func(d time.Duration) bool { return !read && b.now.Sub(b.lastRead) > d }
	switch {
	case !b.shares():
		return unreadFor(min(b.cfg.Linger, streamLinger))
	case b.forPeers && b.kind.onlyRanges():
		return unreadFor(b.cfg.Linger)
	case b.forPeers:
		return !b.wantedHere && b.now.Sub(max(b.bytesAt, b.active)) > 2*StallTime && !b.neighbours.anyWants()
	}
	return b.class == Foreground && unreadFor(b.cfg.Linger)
}

// isLastResort reports whether nothing has come for so long that this node goes to the
// origin without a lease.
func (b *blob) isLastResort() bool {
	wait := lastResort
	if b.origin.noRange && len(b.readers) > 0 && !b.cfg.WaitForPeers { // no race can help
		wait = min(b.stretched(nearlyDone), lastResort)
	}
	patience := min(wait+4*b.answerTime, StallTime/2)
	if b.size < 0 {
		patience += lastResort
	}
	return b.hasWaitedInTurn(patience)
}

// hasWaitedInTurn reports whether nothing has come for some time, and for a turn longer for each neighbour
// that ranks before this node.
func (b *blob) hasWaitedInTurn(patience time.Duration) bool {
	still := b.stalledFor()
	return still > patience && still > patience+b.lastResortDelay() // the first test avoids a scan of all neighbours
}

// lastResortDelay returns how much longer this node waits than the first in rank before it goes to
// the origin as a last resort. So the nodes go one by one, and the first to read serves the
// others.
func (b *blob) lastResortDelay() time.Duration {
	return time.Duration(b.rankedBefore()) * lastResortTurn
}

// rankedBefore counts the neighbours that want the blob and rank before this node. It leaves out
// the node that, according to an arbiter, is reading the blob from the origin.
func (b *blob) rankedBefore() int {
	return countIf(b.neighbours.all, func(n *neighbour) bool {
		return n.wants() && n.peer.ID != b.origin.awaited.reader && outranks(b.key, n.peer, b.me)
	})
}
