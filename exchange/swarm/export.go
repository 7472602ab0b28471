package swarm

import (
	"slices"
	"time"
)

// An export is an upload to another zone. Many have to run at a time to fill a long path. But TCP shares
// a full uplink equally among connections, so they would leave little to the few uploads to our own zone.

const (
	// maxFarUploads is how many exports may run before each zone is held to its slots, however wide its
	// path is.
	maxFarUploads = 64
	// yieldingUploads is how many may run while our zone needs the uplink.
	yieldingUploads = 4
)

// noteRoundTrips updates the paths of all waiting exports. That has to come before one is chosen, or the
// requests of a zone would be judged by different round trips.
func (u *uploads) noteRoundTrips() {
	for _, q := range u.queue {
		if q.far {
			u.toZones.of(u.now, q.to)
		}
	}
}

// fitsPath reports whether the path to another zone has room for a waiting request. It then needs no
// slot: most of the time, exports wait for the other end.
func (u *uploads) fitsPath(q upload) bool {
	if !q.far || countUploads(u.active, true) >= maxFarUploads {
		return false
	}
	p := u.toZones.of(u.now, q.to)
	window := p.window()
	if !p.warm(u.now) || p.rate() == 0 || !p.hasQueue() { // uploads that start slowly need little of the uplink
		window = max(window, 2*p.firstWindow(), int64(u.cfg.Imports)*MinPieceSize)
	}
	return p.underWay+q.bytes <= window
}

// yieldsToZone reports whether an export has to wait, because the uplink is full and our zone needs
// pieces that only this node has. Each piece that a neighbour gets can leave by its uplink too. Every
// other zone may have one upload in any case.
func (u *uploads) yieldsToZone(q upload) bool {
	if !u.sharesFullUplink() || countUploads(u.active, true) < yieldingUploads || u.leavesLinkIdle(q.b) {
		return false
	}
	served := slices.ContainsFunc(u.active, func(a upload) bool { return a.to.Zone == q.to.Zone })
	return served && slices.ContainsFunc(u.active, func(a upload) bool { return !a.far && u.copies(a) == 1 })
}

// sharesFullUplink reports whether uploads to our zone are slow, and exports are not much quicker. Quick
// exports would show that the limit is the link of a neighbour.
func (u *uploads) sharesFullUplink() bool {
	return u.nearTime >= tickInterval && 2*u.farTime >= u.nearTime
}

// leavesLinkIdle reports whether the uplink seems to have room, because this node reads the blob's
// origin much faster than it sends. It is false if the node sends very little: its uplink may
// simply be thinner than its downlink.
func (u *uploads) leavesLinkIdle(b *blob) bool {
	sent, read := u.rate*float64(time.Second), b.origin.speed().path.rate()
	return peerMargin*sent > wideRate && read > peerMargin*sent
}

// noteTime notes how long an upload has taken.
func (u *uploads) noteTime(up upload) {
	if took := u.now.Sub(up.since); up.far {
		u.farTime = average(u.farTime, took)
	} else {
		u.nearTime = average(u.nearTime, took)
	}
}
