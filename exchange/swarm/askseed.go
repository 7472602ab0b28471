package swarm

import "slices"

// How many blobs of one registry a seed fetches at a time for one peer. A blob counts only for the
// peer that asked for it first. Beyond these limits the peer reads from the origin itself.
const (
	// maxSessionsFor is far above the number of layers of an image, and keeps a peer from filling a
	// seed's disk with parts of blobs.
	maxSessionsFor = 256
	// maxUnproven is how many of those blobs may be unproven: the origin has not yet confirmed that
	// they exist. maxUnprovenOfImage is the same limit for one repository. A blob that the origin
	// does not have goes on counting for refusalMemory, so that a peer cannot make a seed flood the
	// registry.
	maxUnproven, maxUnprovenOfImage = 128, 16
)

// miss is a blob that a peer asked this seed for, and that its origin does not have.
type miss struct {
	origin OriginRef
	at     Time
}

// asks handles the requests in which peers ask this seed to bring a blob into the mesh.
type asks struct {
	part
	waiting []ask // requests from other zones, which wait until the seeds know how far the origin is
}

type ask struct {
	AskSeed
	from    *member
	insists bool
}

// handle answers a request: the seed fetches the blob or refuses. It fetches for another zone only
// if it is among the nodes that are nearest to the origin (see distance.go).
func (as *asks) handle(a ask) {
	b := as.b
	from := a.from.ID
	b.active = as.now
	refuse := func(why OriginErrorKind) { as.send(from, Refuse{Digest: b.digest, Kind: why}) }
	forZone := a.from.Zone == as.cfg.Zone && !a.from.Seed // another seed may be asking for a third zone
	switch {
	case !b.shares():
		b.neighbours.acceptAskSeed(a) // for the pieces in the store
		refuse(OriginUnreachable)
		return
	case b.state == held:
		b.origin.learnRef(a.Origin) // to tell how fast it sends
	case b.state.wanted():
		b.origin.learnRef(a.Origin)
		if !a.isRange() {
			b.wantWhole()
		}
		b.learnLayer(a.Layer)
		b.urgency.handleAsk(a)
		b.fetchForPeers(true)
		b.keepIf(forZone || a.isRange())
	case !as.me.Seed || a.Origin.Zero() || as.now < b.origin.refuseUntil:
		refuse(OriginRefused)
		return
	case as.isolated(a.from) || !as.mayFetchFor(a.from, a.Origin):
		refuse(OriginThrottled)
		return
	default:
		if !as.begin(a, forZone) {
			return
		}
	}
	b.neighbours.acceptAskSeed(a)
	if a.isRange() {
		b.addPeerRange(a)
	}
}

// begin starts a session for a request, and reports whether it did. Otherwise the request is refused or
// waits.
func (as *asks) begin(a ask, forZone bool) bool {
	b := as.b
	if a.isRange() { // the peer has chosen this seed, and asks no other
		b.startSession(session{kind: ranges, class: Background, forPeers: true, requester: a.from.ID}, a.Origin, -1)
		return true
	}
	b.measureDistance(a.Origin, as.members.all) // other zones may need to know before they catch up
	if a.from.Zone != as.cfg.Zone && !a.insists {
		if as.awaitsDistances(as.readersFor(a.from), a.Origin) {
			as.waiting = append(slices.DeleteFunc(as.waiting, func(w ask) bool { return w.from == a.from }), a)
			b.scheduleTicks()
			return false
		}
		if why := as.leavesTo(a.from, a.Origin); why != 0 {
			as.send(a.from.ID, Refuse{Digest: b.digest, Kind: why})
			return false
		}
	}
	if b.state == idle {
		b.forgetSize() // so that the store makes room only after the origin has responded
	}
	small := a.Size >= 0 && a.Size <= smallPiece
	s := session{
		kind: whole, class: Background, layer: a.Layer, small: small,
		forPeers: true, readsOnly: !forZone, requester: a.from.ID,
	}
	b.startSession(s, a.Origin, -1) // only the origin tells the size: a peer must not reserve room on our disk
	return true
}

// handleWithdraw ends a session that peers asked for, if no other host wants the blob. Other seeds
// do not count, because they mostly fetch it for the same host. A seed that needs the blob itself
// gets a refusal and goes on alone.
func (as *asks) handleWithdraw(from *member) {
	b := as.b
	as.waiting = slices.DeleteFunc(as.waiting, func(a ask) bool { return a.from == from })
	otherHost := func(n *neighbour) bool { return n.wants() && n.peer != from && !n.peer.Seed }
	if !b.state.incomplete() || b.wantedHere || slices.ContainsFunc(b.neighbours.all, otherHost) {
		return
	}
	b.neighbours.remove(from.ID) // it may ask again, and must not take the refusal for the answer
	b.neighbours.refuseFetch(OriginRefused)
	b.giveUp(GaveUpAbandoned)
}

// answerWaiting answers the requests that need not wait any longer.
func (as *asks) answerWaiting() {
	if len(as.waiting) == 0 {
		return
	}
	if first := as.waiting[0]; !as.b.state.wanted() && as.awaitsDistances(as.readersFor(first.from), first.Origin) {
		return
	}
	waiting := as.waiting
	as.waiting = nil
	for _, a := range waiting {
		if as.member(a.from.ID) == a.from {
			as.handle(a)
		}
	}
}

// mayFetchFor reports whether this seed has room for one more blob of an origin that a peer asks for.
// A peer that names many registries gets no more than twice the room of one.
func (e *env) mayFetchFor(m *member, origin OriginRef) bool {
	var anywhere, ofRegistry, unproven, unprovenOfImage int
	count := func(ref OriginRef, proven bool) {
		anywhere++
		if ref.Registry != origin.Registry {
			return
		}
		ofRegistry++
		if proven {
			return
		}
		unproven++
		if ref == origin {
			unprovenOfImage++
		}
	}
	for _, b := range e.scheduled {
		if b.state.wanted() && b.forPeers && b.requester == m.ID {
			count(b.origin.ref, b.size >= 0)
		}
	}
	for _, past := range m.misses {
		if past.counts(e.now) {
			count(past.origin, false)
		}
	}
	hasRoomForSession := anywhere < 2*maxSessionsFor && ofRegistry < maxSessionsFor
	hasRoomForUnproven := unproven < maxUnproven && unprovenOfImage < maxUnprovenOfImage
	return hasRoomForSession && hasRoomForUnproven
}

func (m miss) counts(now Time) bool { return now.Sub(m.at) < refusalMemory }

// noteMiss notes that an origin lacks a blob that a peer has asked for. That is no fault of the peer:
// its client has a manifest that names the blob.
func (ms *members) noteMiss(id PeerID, origin OriginRef) {
	if m := ms.member(id); m != nil {
		recent := slices.DeleteFunc(m.own().misses, func(past miss) bool { return !past.counts(ms.now) })
		m.misses = append(recent, miss{origin, ms.now})
	}
}
