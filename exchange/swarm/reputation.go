package swarm

import "time"

// reputation is how well a peer has lately answered our requests for pieces. env.state derives from
// it how the peer is treated.
type reputation struct {
	slow        bool // its last piece came slowly or not at all
	hasSent     bool // a piece has come from it
	busySince   Time // since when it refuses all our requests as busy; 0: it does not
	pausedUntil Time
	pausedFor   OriginRef // the peer has only refused an arriving piece of this image (see mayAsk); else zero
	bannedUntil Time
	refused     bool // banned, and what it requests is refused too
}

// peerState is how a peer is treated now. The later states are the harsher ones.
type peerState uint8

const (
	usable     peerState = iota // asked for pieces
	slow                        // asked for one piece at a time, after all others
	paused                      // not asked for a moment: it is busy, or a request has failed
	distrusted                  // not asked for long, and the pieces that it announces do not count
	isolated                    // distrusted, and what it sends or requests is refused
)

// becomeSlow is called when a piece from the peer comes slowly, or not at all.
func (s *reputation) becomeSlow() { s.slow = true }

// handleRefusal notes that the peer is paused because it is too busy for a request of a blob. If the
// piece is still arriving there, it may have room for whole ones.
func (s *reputation) handleRefusal(b *blob, r request) {
	switch {
	case r.follows:
		s.pausedFor = b.origin.ref
	case s.busySince == 0:
		s.busySince = max(r.sentAt, 1)
	}
}

// handlePiece notes that the peer has sent a piece, perhaps slowly.
// A peer that was too busy has room for the next request then.
func (s *reputation) handlePiece(slowly bool) {
	if s.busySince != 0 {
		s.resume()
	}
	s.busySince = 0
	s.slow = slowly
	s.hasSent = true
}

// resume ends a pause: the peer has room for requests.
func (s *reputation) resume() { s.pausedUntil = 0 }

// state returns how a peer is treated now. An unknown peer is usable.
func (e *env) state(m *member) peerState {
	switch {
	case m == nil:
		return usable
	case m.bannedUntil > e.now && m.refused:
		return isolated
	case m.bannedUntil > e.now:
		return distrusted
	case m.pausedUntil > e.now:
		return paused
	case m.slow:
		return slow
	}
	return usable
}

// distrusted reports whether we request nothing from a peer for long.
func (e *env) distrusted(m *member) bool { return e.state(m) >= distrusted }

// isolated reports whether we neither request anything from a peer nor serve it.
func (e *env) isolated(m *member) bool { return e.state(m) == isolated }

// pause stops requests to a peer for a moment.
func (e *env) pause(m *member, d time.Duration) {
	m.own().pausedUntil = e.now.Add(d)
	m.pausedFor = OriginRef{}
}

// distrust stops all requests to a peer for d and ignores the pieces that it announces. The peer
// is still served: it may not know what is wrong with it, and without peers it would read
// everything from the origin. It also remains an arbiter, because one node's own view must not
// change who the arbiters are.
func (ms *members) distrust(m *member, d time.Duration, why Failure) {
	m.own().bannedUntil = ms.now.Add(d)
	m.refused = false
	m.slow = why == FailedSlow
	ms.emit(Quarantine{Peer: m.ID, Until: ms.driverTime(m.bannedUntil), Why: why})
	for _, b := range ms.order {
		n := m.in(b)
		if n == nil {
			continue
		}
		b.neighbours.forgetHave(n)
		b.requests.cancelPeer(m)
		b.wake = ms.now
	}
}

// isolate cuts a peer off for d: we request nothing from it and refuse what it requests.
func (ms *members) isolate(m *member, d time.Duration, why Failure) {
	m.own().bannedUntil = max(m.bannedUntil, ms.now.Add(d))
	m.refused = true
	m.slow = false
	ms.emit(Quarantine{Peer: m.ID, Until: ms.driverTime(m.bannedUntil), Why: why, Refuse: true})
	ms.rolesChanged() // it is no arbiter either
	ms.uploads.refusePeer(m.ID)
}

// forgiveSlow trusts the peers again that were distrusted for being slow, and reports whether there
// were such peers. It is called when nothing comes from anybody else.
func (ns *neighbourhood) forgiveSlow() bool {
	forgiven := false
	for _, n := range ns.all {
		if n.peer.slow && ns.state(n.peer) == distrusted {
			n.peer.bannedUntil = ns.now
			forgiven = true
			ns.emit(Quarantine{Peer: n.peer.ID, Until: ns.driverTime(ns.now), Why: FailedSlow})
			ns.send(n.peer.ID, ns.b.hello(false))
		}
	}
	return forgiven
}
