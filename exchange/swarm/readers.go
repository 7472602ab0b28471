package swarm

import "slices"

// candidates returns the nodes that could read a blob from the origin: the seeds that may fetch it
// or, if there are none, this node and the neighbours that want it. Of the latter, those that
// cannot be reached leave it to the others.
func (o *originReads) candidates() []*member {
	if o.b.sparse {
		return []*member{o.me} // nobody else reads just the pieces that our readers need
	}
	if seeds := o.b.discovery.willingSeeds(); len(seeds) > 0 {
		return seeds
	}
	all := []*member{o.me}
	for _, n := range o.b.neighbours.all {
		if n.wants {
			all = append(all, n.peer)
		}
	}
	if !o.stepsIn && slices.ContainsFunc(all, func(m *member) bool { return !m.Unreachable }) {
		return slices.DeleteFunc(all, func(m *member) bool { return m.Unreachable })
	}
	return all
}

// group returns the nodes that share the reading of a blob from the origin: the candidates that are
// nearest to it and not in a thin zone. in reports whether this node is one of them. It is not while it
// finds that out, or if it is outpaced. But it steps in if those that are better placed bring nothing.
func (o *originReads) group() (group []*member, in bool) {
	group = o.candidates()
	if in = slices.Contains(group, o.me); !in || o.stepsIn {
		return group, in
	}
	o.b.measureDistance(o.ref, group)
	if o.b.isManifest() {
		return group, true // reading it is quicker than finding the best reader
	}
	if slices.ContainsFunc(group, o.isFar) {
		o.settleWidth()
		group = o.widest(o.nearest(group, o.ref))
		in = slices.Contains(group, o.me) && !o.measures(o.ref)
	}
	return group, in && !o.outpaced(group)
}

// compareDistance is called for a neighbour of another zone that wants the blob. If both could read,
// they find out which is nearer to the origin.
func (o *originReads) compareDistance(m *member) {
	all := o.candidates()
	if !slices.Contains(all, o.me) || !slices.Contains(all, m) {
		return
	}
	o.b.measureDistance(o.ref, all)
	if own := o.distanceOf(o.me, o.ref); own > 0 && o.distanceOf(m, o.ref) == 0 {
		o.send(m.ID, OriginDistance{Digest: o.b.digest, Origin: o.ref, RTT: own})
	}
}

// outpaceFactor is how many times as fast another zone or node has to read to do all the reading.
const outpaceFactor = 3

// outpaced reports whether this node seems to be behind a thin link: it gets little, and another node
// of the group and of our zone gets much more, from the origin or from peers. What this one reads would
// leave by that link too, and hold up the others. A busy host cannot tell.
func (o *originReads) outpaced(group []*member) bool {
	s := o.speed()
	ours := max(s.ownRate(o.now), s.debt.inflow.at(o.now))
	little := ours < max(wideRate, s.fastest.rate/(2*outpaceFactor))
	if s.own.lasted(o.now) >= s.startTime() && little && !o.isBusy() {
		if s.fastest.rate > outpaceFactor*ours {
			s.outpacedBy, s.outpacedUntil = s.fastest.id, s.fastest.at.Add(mineMemory)
		} else if i := slices.IndexFunc(group, o.isFarAhead); i >= 0 && o.isCrowdedOut() {
			s.outpacedBy, s.outpacedUntil = group[i].ID, o.now.Add(mineMemory)
		}
	}
	return o.now < s.outpacedUntil && slices.ContainsFunc(group, func(m *member) bool { return m.ID == s.outpacedBy })
}

// isCrowdedOut reports whether pieces from peers leave little of this host's link to its requests to the
// origin.
func (o *originReads) isCrowdedOut() bool {
	s := o.speed()
	return clearGain*s.own.at(o.now) < s.debt.inflow.at(o.now)
}

// isFarAhead reports whether a node of our zone has over two stripes more than this one, of all blobs
// that clients wait for here.
func (o *originReads) isFarAhead(m *member) bool {
	var lead int64
	for _, b := range o.scheduled {
		if n := m.in(b); n != nil && n.near && b.state.fetches() && len(b.readers) > 0 {
			lead += int64(n.count-b.have.Count()) * b.layout.PieceSize
		}
	}
	return lead > 2*o.cfg.StripeBytes
}

// hasEnoughToRead reports whether this node is to end its requests before it claims more stripes.
// It is far behind another reader, so all would have to wait for these stripes in the end. But a
// client that reads many parts at a time needs a request for each.
func (o *originReads) hasEnoughToRead(group []*member) bool {
	if len(group) < 2 || o.unleased() || len(o.b.readers) > parallelFetches {
		return false
	}
	return o.countFetches() > 0 && slices.ContainsFunc(group, o.isFarAhead)
}

// shareStripes gives back the stripes that this node has not begun to read. It has claimed them
// while it was the only reader, and the others may be much quicker. It keeps the first if it reads
// nothing else from the registry, if all readers share its line, or if a client waits for that
// stripe.
func (o *originReads) shareStripes() {
	b := o.b
	var unbegun []uint32
	for u, cl := range b.claims.stripes {
		if first, n := b.stripe(uint32(u)); cl.state == granted && b.runFrom(first, n, b.needsOrigin) == n {
			unbegun = append(unbegun, uint32(u))
		}
	}
	keep, awaited := 0, uint32(int(b.firstAwaited())/b.perStripe)
	if o.countFetches() == 0 || !b.neighbours.metOtherZone || slices.Index(unbegun, awaited) == 0 {
		keep = 1
	}
	if len(unbegun) > keep {
		b.claims.releaseStripes(unbegun[keep:])
	}
}

// standBack leaves the origin to the others of the group. This node gives back its leases, and stops
// its long requests if it is outpaced, or its zone is thin or far from the origin. What is on the wire
// then is read twice, so with Config.WaitForPeers such a zone lets them end.
func (o *originReads) standBack(group []*member) {
	if o.now.Sub(o.b.progressAt) > probeTime+o.busyTime() && len(o.b.requests.all) == 0 && !o.b.offered() && !o.b.satisfied() {
		o.stepsIn = true
		return
	}
	if o.readsWhole() || !slices.ContainsFunc(o.b.claims.stripes, func(cl claim) bool { return cl.state == granted }) {
		return
	}
	if !o.me.Seed && o.hasSeedAtWork() {
		o.stopLeased(func(*fetch) bool { return true })
	}
	slow := o.outpaced(group) || !o.cfg.WaitForPeers && o.trails(group)
	if slow && !o.sharesSlowOrigin(group) && !o.speed().isLimitedByDistance(o.now) {
		o.stopLeased(o.isLong)
	}
	if !o.cfg.WaitForPeers && o.isFartherThan(group) && o.mayBeSlowerThan(group) {
		o.stopLeased(o.isCheapToStop)
	}
	if !slices.ContainsFunc(o.fetches, (*fetch).leased) {
		o.b.claims.release(ScopeOrigin)
		o.tellSpeed(0) // so that the others claim them at once
	}
}

// hasSeedAtWork reports whether a seed fetches the blob for others. Hosts then stop reading the
// origin, because a seed that was only cut off goes on with the stripes that they took over. A seed
// that wants a private blob for its own client is a host like any other.
func (o *originReads) hasSeedAtWork() bool {
	return slices.ContainsFunc(o.b.discovery.willingSeeds(), func(m *member) bool {
		n := m.in(o.b)
		return n != nil && n.wants
	})
}

// isFartherThan reports whether a node of a distant zone is clearly nearer to the origin than this one.
// On a busy host, or between zones nearby, the difference may be an error of measurement.
func (o *originReads) isFartherThan(others []*member) bool {
	distant := slices.DeleteFunc(slices.Clone(others), func(m *member) bool { return m.RTT < nearbyZone })
	return o.speed().distances.own > 0 && !o.isBusy() && !slices.Contains(o.nearest(append(distant, o.me), o.ref), o.me)
}

// mayBeSlowerThan reports whether this node reads slowly, or the zone of one of some readers has
// got twice as much as ours. Otherwise stopping would waste what is on the wire, and probably save
// no time.
func (o *originReads) mayBeSlowerThan(readers []*member) bool {
	s := o.speed()
	return s.ownRate(o.now) <= wideRate || o.bestWidth(readers) >= 2*s.widths.own
}

// sharesSlowOrigin reports whether the others of the group read more than this node now, but not much in
// all. The origin is the likely limit then, and this node will get more when they are done.
func (o *originReads) sharesSlowOrigin(group []*member) bool {
	s := o.speed()
	if s.startsSlowly() {
		return false // the rates that they tell are too low
	}
	var others float64
	for _, r := range s.readers {
		if o.now.Sub(r.at) <= rateMemory && slices.Contains(group, o.member(r.id)) {
			others += r.rate
		}
	}
	return others > s.own.at(o.now) && others < 2*wideRate
}

// readsWhole reports whether a request is under way that no other node can continue.
func (o *originReads) readsWhole() bool { return len(o.fetches) > 0 && (o.noRange || o.b.size < 0) }

// stopLeased stops the leased requests for which worthIt is true.
func (o *originReads) stopLeased(worthIt func(*fetch) bool) {
	for _, f := range slices.Clone(o.fetches) {
		if f.leased() && worthIt(f) {
			o.stop(f)
		}
	}
}

// isCheapToStop reports whether less than a tenth of the rest of a fetch is on the wire.
func (o *originReads) isCheapToStop(f *fetch) bool {
	onWire := int64(f.speed.at(o.now) * o.speed().distances.own.Seconds())
	return f.left() > probePieces && 10*onWire < int64(f.left())*o.b.layout.PieceSize
}

// isLong reports whether a fetch still needs longer than another reader would need to start.
func (o *originReads) isLong(f *fetch) bool {
	return f.left() > probePieces && f.remaining(o.now, int64(f.left())*o.b.layout.PieceSize) > o.speed().startTime()
}

// stopNeedless stops a request once neighbours have all the pieces that it would bring. It does so if
// the request is long, if no local reader waits for it, or if it was made before the size was known
// and has no answer yet: an origin that does not tell the size may take long. A seed also
// stops a request whose next pieces its zone has read meanwhile, and then requests the rest.
func (o *originReads) stopNeedless() {
	unread := o.b.forPeers && len(o.b.readers) == 0
	i := slices.IndexFunc(o.fetches, func(f *fetch) bool {
		if unread && f.leased() && !o.noRange && o.b.runFrom(f.next, f.left(), o.b.avail.near.Has) > probePieces {
			return true
		}
		worthStopping := unread && f.left() > probePieces || !o.noRange && o.isLong(f)
		return (f.unanswered || f.leased() && worthStopping) && o.b.othersHave(f)
	})
	if i < 0 {
		return
	}
	o.stop(o.fetches[i])
	if len(o.fetches) == 0 {
		o.b.claims.release(ScopeOrigin)
	}
}
