package swarm

import "slices"

// A far peer may have to send a hundred pieces in one round trip. The requests for them share a few
// connections, called lines (RequestPiece.Line), on which the peer answers them in order. One line
// would not do: Linux sends at most 4 MiB in a round trip, and several lines reach full speed
// sooner. The rates of lines differ tenfold if TCP has left slow start early on some, so each line
// gets requests in proportion to its rate.

const (
	// MaxLines is how many connections carry the requests to one peer of another zone.
	MaxLines = 8
	// MaxQueued is how many requests may be under way on one of them.
	MaxQueued = 16
	// coldQueued is how many requests may be under way on a line whose rate is not known.
	coldQueued = 4
	// tripCost compares cold lines with warm ones: one round trip counts as this many queued pieces.
	tripCost = 6
)

// line is a connection to a peer of another zone.
type line struct {
	path     path
	requests int
	follows  int  // requests for pieces that are still arriving there: no other request may wait for them
	movedAt  Time // when bytes last came; 0: never
}

// warm reports whether bytes came so recently that TCP goes on at full speed.
func (l *line) warm(now Time) bool { return l.movedAt != 0 && now.Sub(l.movedAt) < warmTime }

// isUnused reports whether the line has never carried bytes, and has no request.
func (l *line) isUnused() bool { return l.requests == 0 && l.movedAt == 0 }

// lines is the connections to one peer; nil until it is asked for a piece.
type lines []line

// choose returns the line that brings n bytes soonest, and how long the request would wait there.
// The wait is counted in pieces of the fastest line. A cold line needs round trips to gain speed,
// and more of them if it is not connected yet. In a small mesh the driver connects the first line
// ahead of time, and all lines to a seed (allOpen). choose returns -1 if all lines are full.
func (ls lines) choose(now Time, n int64, allOpen bool) (best, wait int) {
	cold := int(coldTrips * tripCost * min(n, MinPieceSize) / MinPieceSize)
	if ls == nil {
		return 0, cold
	}
	fastest := ls.fastest(now)
	best = -1
	for i := range ls {
		l := &ls[i]
		x := cold + tripCost*l.requests
		full := l.requests >= coldQueued
		connectedAhead := i == 0 || allOpen
		switch rate := l.path.rate(); {
		case l.warm(now) && rate > 0:
			x = scaleWait(l.requests, fastest/rate)
			full = x >= MaxQueued && l.requests > 0
		case l.warm(now):
			x = l.requests
		case !connectedAhead && l.isUnused():
			x += tripCost * dialTrips
		}
		takesRequest := l.follows == 0 && !full
		if takesRequest && (best < 0 || x < wait) {
			best, wait = i, x
		}
	}
	return best, wait
}

// fastest returns the highest rate of a warm line; 0 if none is known.
func (ls lines) fastest(now Time) (rate float64) {
	for i := range ls {
		if ls[i].warm(now) {
			rate = max(rate, ls[i].path.rate())
		}
	}
	return rate
}

// inUse reports whether a line is warm, or has requests that make it so.
func (ls lines) inUse(now Time, i int) bool {
	return ls != nil && (ls[i].warm(now) || ls[i].requests > 0)
}

// isWarm reports whether a connection to a neighbour in another zone is fast now.
func (e *env) isWarm(n *neighbour) bool {
	return slices.ContainsFunc(n.peer.lines, func(l line) bool { return l.warm(e.now) })
}

// inPiecesOfZone converts the wait that lines.choose returns for a neighbour into pieces of the
// fastest line to its zone. The peers of a zone share one window, and a slow one must not fill it.
func (im *imports) inPiecesOfZone(n *neighbour, wait int) int {
	own := n.peer.lines.fastest(im.now)
	if own == 0 {
		return wait
	}
	best := own
	for _, other := range im.b.neighbours.all {
		if other.peer.Zone == n.peer.Zone {
			best = max(best, other.peer.lines.fastest(im.now))
		}
	}
	return scaleWait(wait, best/own)
}

// scaleWait converts a wait behind some pieces on a line that is some times slower into a wait in
// pieces of the faster line.
func scaleWait(pieces int, times float64) int { return int(min(float64(pieces+1)*times, 1<<20)) - 1 }

// warmLinesSuffice reports whether a piece is to come on a warm line only. That is so if a warm
// line can bring it, and so little is missing that a new line would still be starting when all else
// is here. Warm lines do not suffice if pieces wait on them for longer than a new line needs to
// start.
func (im *imports) warmLinesSuffice(p PieceIndex) bool {
	if _, n := im.b.layout.Span(p); n <= smallPiece {
		return false
	}
	ours := im.missing / int64(im.importers())
	return slices.ContainsFunc(im.b.neighbours.all, func(n *neighbour) bool {
		hasWarmLine := !n.near && im.isWarm(n)
		if !hasWarmLine || !n.hasWhole(p) || im.state(n.peer) >= paused {
			return false
		}
		s := im.source(n.peer)
		return ours < s.path.bytesIn(importTrips*s.path.rtt) && s.path.took < startTrips*s.path.rtt && im.mayLeave(p, s)
	})
}

// hasRoom reports whether a line takes one more request.
func (ls lines) hasRoom(now Time) bool {
	i, _ := ls.choose(now, 0, true)
	return i >= 0
}

// takeLine counts a request on the best line. It returns the number of that line, from 1 on, and
// the sample that measures the request there.
func (d *peerStats) takeLine(now Time, r request) (int, rateSample) {
	if d.lines == nil {
		d.lines = make(lines, MaxLines)
	}
	i, _ := d.lines.choose(now, r.sample.bytes, r.to.Seed)
	l := &d.lines[i]
	l.requests++
	if r.holdsLine {
		l.follows++
	}
	if !l.warm(now) {
		l.path.forgetRate()
	}
	l.path.noteRTT(now, r.sample.path.rtt)
	return i + 1, l.path.begin(now, r.sample.bytes)
}

// freeLine undoes takeLine.
func (d *peerStats) freeLine(r request) {
	l := &d.lines[r.line-1]
	r.lineSample.end()
	l.requests--
	if r.holdsLine {
		l.follows--
	}
}

// openLine is called when a peer has all of a piece that was arriving there. If we have requested
// it, its line takes further requests.
func (rs *requests) openLine(p PieceIndex, at *member) {
	if i := rs.find(p, at); i >= 0 && rs.all[i].holdsLine {
		rs.all[i].holdsLine = false
		at.lines[rs.all[i].line-1].follows--
	}
}

// moved notes that bytes of a request have come.
func (r request) moved(now Time) {
	if r.line > 0 && r.sample.bytes > smallPiece {
		r.to.lines[r.line-1].movedAt = max(now, 1)
	}
}

// waitsSince returns since when a request has waited for the peer rather than for other requests.
func (r request) waitsSince() Time {
	if r.line == 0 {
		return r.sentAt
	}
	return max(r.sentAt, r.to.lines[r.line-1].movedAt)
}
