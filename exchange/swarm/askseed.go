package swarm

import "slices"

// How many blobs of one registry a seed fetches at a time for one peer. A blob counts only for the
// peer that asked for it first. Beyond these limits the peer reads from the origin itself.
const (
	// maxSessionsFor is far above the number of layers of an image, and keeps a peer from filling a
	// seed's disk with parts of blobs.
	maxSessionsFor = 256
	// maxUnproven is how many of them may be without the origin's confirmation that they exist, and
	// maxUnprovenOfImage how many of one repository. Blobs that the origin does not have count for
	// refusalMemory longer, so that a peer cannot make a seed flood the registry.
	maxUnproven, maxUnprovenOfImage = 128, 16
)

// miss is a blob that a peer asked this seed for, and that its origin does not have.
type miss struct {
	origin OriginRef
	at     Time
}

// handleAskSeed answers a peer that asks this node, as a seed, to bring a blob into the mesh. The
// seed fetches the whole blob or refuses.
func (b *blob) handleAskSeed(from PeerID, w AskSeed) {
	b.active = b.now
	if !b.shares() {
		b.neighbours.acceptAskSeed(from) // for the pieces in the store
		b.send(from, Refuse{Digest: b.digest, Kind: OriginUnreachable})
		return
	}
	if b.state == held || b.state.wanted() {
		if b.state.wanted() {
			b.origin.learnRef(w.Origin)
			b.wantWhole()
			b.fetchForPeers(true)
		}
		b.neighbours.acceptAskSeed(from)
		return
	}
	if !b.me.Seed || w.Origin.Zero() || b.now < b.origin.refuseUntil {
		b.send(from, Refuse{Digest: b.digest, Kind: OriginRefused})
		return
	}
	if m := b.member(from); b.isolated(m) || !b.mayFetchFor(m, w.Origin) {
		b.send(from, Refuse{Digest: b.digest, Kind: OriginThrottled})
		return
	}
	small := w.Size >= 0 && w.Size <= smallPiece
	s := session{class: Background, forPeers: true, requester: from, small: small}
	b.startSession(s, w.Origin, false, -1) // only the origin tells the size: a peer must not reserve room on our disk
	b.neighbours.acceptAskSeed(from)
}

// mayFetchFor reports whether this seed has room for one more blob of an origin that a peer asks for.
// A peer that names many registries gets no more than twice the room of one.
func (e *env) mayFetchFor(m *member, origin OriginRef) bool {
	var anywhere, ofRegistry, unproven, unprovenOfImage int
	count := func(ref OriginRef, proven bool) {
		if anywhere++; ref.Registry != origin.Registry {
			return
		}
		if ofRegistry++; proven {
			return
		}
		if unproven++; ref == origin {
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
	return anywhere < 2*maxSessionsFor && ofRegistry < maxSessionsFor && unproven < maxUnproven && unprovenOfImage < maxUnprovenOfImage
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
