package swarm

// An export is an upload to another zone. Many have to run at a time to fill a long path.

// maxFarUploads is how many exports may run before each zone is held to its slots, however wide its
// path is.
const maxFarUploads = 64

// noteRoundTrips updates the round trips on the paths of all waiting exports. It must run before an
// export is chosen. Otherwise the requests of one zone would be judged by different round trips.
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
