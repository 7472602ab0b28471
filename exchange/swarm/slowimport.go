package swarm

import (
	"slices"
	"time"
)

// A site may send far less than it receives, and a node finds that out only by asking it for a
// piece. Moving such a request to a quicker peer keeps the try cheap. The first request is
// cancelled, because two copies would share the link into our zone.

// moveSlow cancels the imports that would hold up the pull, and requests their pieces on idle
// connections that have proved quicker.
func (im *imports) moveSlow() {
	rs := &im.b.requests
	if rs.far == 0 || !im.hasManySources() || !slices.ContainsFunc(rs.all, im.isSlow) {
		return
	}
	for _, r := range slices.Clone(rs.all) {
		if !im.isSlow(r) {
			continue
		}
		left := rs.remaining(r)
		if n := im.quickerProvider(r, left); n != nil {
			r.sample.abandon(im.now.Add(left))
			rs.start(r.piece, n)
			rs.cancel(r)
		}
	}
}

// isSlow reports whether a request is an import that has had time to start, and gets no bytes or
// needs long for the rest. The bytes of earlier requests on its connection count as its own.
func (im *imports) isSlow(r request) bool {
	rs := &im.b.requests
	if r.line == 0 || r.held || im.now.Sub(r.sentAt) < im.cfg.HedgeFloor+coldTrips*r.to.RTT+im.busyTime() {
		return false
	}
	moves := r.flows() || im.now.Sub(r.waitsSince()) < r.to.RTT
	return (!moves || rs.remaining(r) >= stillTime) && !rs.has(r.piece, r.to)
}

// quickerProvider returns another neighbour outside our zone that would bring the piece of a
// request clearly sooner than in d. It returns nil if there is none.
func (im *imports) quickerProvider(r request, d time.Duration) *neighbour {
	for _, n := range im.b.neighbours.all {
		isOtherFarPeer := !n.near && n.peer != r.to && n.peer.Zone != detourZone
		canSendNow := isOtherFarPeer && n.hasWhole(r.piece) && im.mayAsk(n)
		if canSendNow && im.isSooner(n.peer, d) {
			return n
		}
	}
	return nil
}

// isSooner reports whether the best connection to a peer is idle, and has proved to bring a piece
// clearly sooner than in d.
func (im *imports) isSooner(m *member, d time.Duration) bool {
	i, _ := m.lines.choose(im.now, im.b.layout.PieceSize, m.Seed)
	if m.lines == nil || i < 0 {
		return false
	}
	l := &m.lines[i]
	return l.requests == 0 && l.path.took > 0 && d > 2*l.path.took+coldTrips*l.path.rtt
}
