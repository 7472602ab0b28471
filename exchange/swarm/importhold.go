package swarm

import "time"

// Imports use many connections. On a full line they crowd out the few on which our zone reads its
// share of the origin, and all other zones wait for that share. So the imports wait until it is read.
// Our zone loses little by that: its line stays full.

// maxHold is how long imports wait at most. Clients wait for them meanwhile.
const maxHold = 3 * time.Second

// importHold compares how fast new pieces of a registry appear in our zone, from there and from other
// zones. It begins anew after a pause.
type importHold struct {
	read, imported speed
	line           float64 // bytes a second: the most that was read, or all that came when the hold began
	until          Time    // the end of the hold; 0: there has been none
}

// count notes a piece of n bytes.
func (h *importHold) count(now Time, n int64, imported bool) {
	if last := max(h.read.updated, h.imported.updated); last == 0 || now.Sub(last) > pause {
		*h = importHold{read: speed{quick: true}, imported: speed{quick: true}}
	}
	if imported {
		h.imported.add(now, n)
		return
	}
	if h.read.add(now, n); h.until == 0 {
		h.line = max(h.line, h.read.at(now))
	}
}

// rate returns how many bytes a second come into our zone.
func (h *importHold) rate(now Time) float64 { return h.read.at(now) + h.imported.at(now) }

// update begins the hold if the reading has lost about what the imports have gained, and the unread bytes
// will not take long. It ends the hold if the reading does not take the place of the imports.
func (h *importHold) update(now Time, unread int64) {
	read, all := h.read.at(now), h.rate(now)
	crowdedOut := read < 0.75*h.line && all > 0.8*h.line && all < 2*h.line // line is too low after a short reading
	switch {
	case h.until == 0 && crowdedOut && timeFor(unread, all) < maxHold:
		h.line, h.until = all, now.Add(maxHold)
	case all < 0.6*h.line:
		h.until = min(h.until, now)
	}
}

// holdForReading reports whether imports have to wait for our zone's reading of the origin. A busy host
// cannot tell.
func (im *imports) holdForReading() bool {
	o := &im.b.origin
	s := o.speed()
	if _, readers := s.total(im.now, true); readers == 0 && !s.own.running || im.isBusy() {
		return false
	}
	unread := o.unreadBytes() + o.leasedBytes()
	if s.hold.update(im.now, unread); unread == 0 || im.now >= s.hold.until {
		return false
	}
	s.debt.intake.restart(im.now)
	return true
}

// leasedBytes returns how much this node's leased requests to the registry have yet to bring.
func (o *originReads) leasedBytes() (n int64) {
	for _, b := range o.scheduled {
		for _, f := range b.origin.fetches {
			if f.leased() && b.origin.ref.Registry == o.ref.Registry {
				n += int64(max(f.left(), 0)) * b.layout.PieceSize
			}
		}
	}
	return n
}
