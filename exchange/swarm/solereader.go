package swarm

import (
	"cmp"
	"slices"
	"time"
)

// If the line to the registry is the limit, ten readers are no faster than one. But one reader can put
// the layers in order, and knows the state of each digest, which saves every host a second hash. So
// without a seed, the host that has the lease on the front of an image gets a head start. If it finds
// that it fills the line, it claims all stripes. Otherwise each host reads its share.

const (
	// headStart is how long the other hosts leave a blob to that reader at most.
	headStart = 1500 * time.Millisecond
	// fullLineMemory is how long it counts that the driver has found the line full.
	fullLineMemory = 5 * time.Second
)

// readShare claims and reads this node's share of the blob, as one of a group.
func (o *originReads) readShare(group []*member) {
	o.claimsSince = cmp.Or(o.claimsSince, o.now)
	limit := o.maxFetches() // only once: it looks at all blobs
	maySolo := o.mayHaveSoleReader(group)
	switch {
	case maySolo && o.fillsLine():
		o.claimAll()
		o.fetchRuns(true, limit)
		return
	case maySolo && o.inHeadStart():
		limit = o.claimInHeadStart(group, limit)
	default:
		o.claimStripes(group, limit)
	}
	o.fetchRuns(len(group) == 1, limit)
	if len(group) > 1 {
		o.shareStripes()
	}
}

// mayHaveSoleReader reports whether the blob may be left to one of a group of hosts.
func (o *originReads) mayHaveSoleReader(group []*member) bool {
	if len(group) == 1 || o.me.Seed || !o.isOneSmallZone() {
		return false
	}
	return o.b.mayWait() && !o.unleased() && o.host.Limit == 0
}

// fillsLine reports whether this node reads all that the origin can send, and can pass that on.
func (o *originReads) fillsLine() bool {
	return o.now < o.speed().fullUntil && !o.b.neighbours.linksAreFull()
}

// inHeadStart reports whether the first reader still has the blob to itself. That ends early if pieces
// come slowly or fill the links.
func (o *originReads) inHeadStart() bool {
	s, passed := o.speed(), o.now.Sub(o.claimsSince)
	if passed < o.stretched(s.startTime()) {
		return true
	}
	flows := s.inflow.at(o.now) >= fastLinkRate/2 && !o.b.neighbours.linksAreFull()
	return flows && passed < o.stretched(headStart)
}

// claimInHeadStart claims the next stripe if this node is the first reader or may become it, and returns
// how many requests it may have. It needs two to tell whether one fills the line.
func (o *originReads) claimInHeadStart(group []*member, limit int) int {
	front := cmp.Or(o.b.lowestLayer((*blob).comesFromOrigin), o.b)
	reader := front.origin.frontReader()
	if front != o.b {
		limit = min(limit, 1)
	}
	needsOtherReader := reader != nil && !slices.Contains(group, reader)
	mayClaim := front == o.b || reader == o.me || needsOtherReader
	if mayClaim && len(o.fetches) < max(limit, 1) {
		o.claimFront()
	}
	return limit
}

// comesFromOrigin reports whether some pieces of a large blob are not in the mesh yet.
func (b *blob) comesFromOrigin() bool {
	return b.mayWait() && (len(b.origin.fetches) > 0 || b.lacks(atOriginOnly))
}

// frontReader returns the node that has the lease on the first stripe that is not in the mesh yet,
// or nil if that is unknown.
func (o *originReads) frontReader() *member {
	for u, cl := range o.b.claims.stripes {
		switch {
		case cl.state == granted:
			return o.me
		case cl.state == denied && o.b.stripeNeedsOrigin(uint32(u)):
			return o.member(cl.node)
		}
	}
	return nil
}

// claimFront claims the first stripe that is not in the mesh yet. The arbiter's verdict tells who
// reads it.
func (o *originReads) claimFront() {
	for u, cl := range o.b.claims.stripes {
		if !o.b.stripeNeedsOrigin(uint32(u)) {
			continue
		}
		if cl.open(o.now) {
			o.b.claims.request(ScopeOrigin, []uint32{uint32(u)})
		}
		return
	}
}

// claimAll claims all stripes that are not in the mesh yet.
func (o *originReads) claimAll() {
	var list []uint32
	for u, cl := range o.b.claims.stripes {
		if cl.open(o.now) && o.b.stripeNeedsOrigin(uint32(u)) {
			list = append(list, uint32(u))
		}
	}
	o.b.claims.request(ScopeOrigin, list)
}
