package swarm

import (
	"slices"

	"pgregory.net/rapid"
)

// picker is a slow and simple model of which piece is requested from which peer. It undoes the
// requests of a step one by one, the last first, and checks each against the state in which it
// was made.
type picker struct {
	due       []*blob       // blobs that a tick works on in this step
	neighbour [][]PeerID    // of each blob in order, before the step
	behind    []bool        // the same
	spared    []*member     // the bottlenecks before the step
	passed    map[*blob]int // how many pieces others had requested since each blob's last request
	under     bool          // the failed request was under way
	again     bool          // the piece that came was here already: then its sender is not preferred
	picks     int           // requests in our zone
	hedges    int           // second requests
	imports   int           // requests in other zones
}

// before notes the state before a step.
func (o *picker) before(c *Core, now Time, ev Event) {
	o.due, o.neighbour, o.under, o.again = nil, nil, false, false
	o.behind, o.spared = behind(c), bottlenecks(c, now)
	o.passed = map[*blob]int{}
	for _, b := range c.order {
		o.passed[b] = c.turns - b.requests.lastTurn
		if _, tick := ev.(Tick); tick && b.isScheduled && c.driverTime(b.wake) <= max(now, c.driverTime(c.now)) {
			o.due = append(o.due, b)
		}
		o.neighbour = append(o.neighbour, neighbourIDs(b))
	}
	if e, ok := ev.(PieceArrived); ok {
		b := c.blobs[e.Digest]
		o.again = b != nil && b.have.Has(e.Piece)
	}
	if e, ok := ev.(PieceFailed); ok {
		b, m := c.blobs[e.Digest], c.member(e.From)
		o.under = b != nil && m != nil && slices.ContainsFunc(b.requests.all, func(f request) bool { return f.piece == e.Piece && f.to == m })
	}
}

func behind(c *Core) (list []bool) {
	for _, b := range c.order {
		list = append(list, b.behind)
	}
	return list
}

func bottlenecks(c *Core, now Time) []*member {
	return slices.DeleteFunc(slices.Clone(c.members.all), func(m *member) bool {
		return m.sparedUntil == 0 || c.driverTime(m.sparedUntil) <= max(now, c.driverTime(c.now))
	})
}

func neighbourIDs(b *blob) (ids []PeerID) {
	for _, n := range b.neighbours.all {
		ids = append(ids, n.peer.ID)
	}
	return ids
}

// after checks the requests that the core made in a step, and that it did not leave out any.
func (o *picker) after(t rapid.TB, c *Core, ev Event, acts []Action) {
	t.Helper()
	if now := behind(c); !slices.Equal(o.behind, now) && slices.Contains(slices.Concat(o.behind, now), true) {
		return // the shares of the blobs have changed during the step
	}
	if len(c.order) > 1 && !slices.Equal(o.spared, bottlenecks(c, c.driverTime(c.now))) {
		return // one blob may have found a bottleneck after another has made its requests
	}
	last, cancels := -1, false // requests made before the last cancellation cannot be checked
	for i, a := range acts {
		switch a.(type) {
		case CancelPiece, StopOrigin:
			last, cancels = i, true
		case GiveUp, Verify, Quarantine:
			last = i
		}
	}
	o.idle(t, c, ev, acts, cancels)
	for i, ids := range o.neighbour {
		if i >= len(c.order) || slices.ContainsFunc(ids, func(id PeerID) bool { return !slices.Contains(neighbourIDs(c.order[i]), id) }) {
			return // a neighbour that counted when a piece was chosen may be gone
		}
	}
	views := map[*blob]*view{}
	of := func(b *blob) *view {
		if views[b] == nil {
			if views[b] = newView(c, b, ev); o.again {
				views[b].delivered = ""
			}
		}
		return views[b]
	}
	for i := len(acts) - 1; i > last; i-- {
		switch a := acts[i].(type) {
		case FetchOrigin:
			of(c.blobs[a.Digest]).unfetch(uint32(a.Fetch))
		case RequestPiece:
			v, m := of(c.blobs[a.Digest]), c.member(a.To)
			v.unask(a.Piece, m)
			v.overdue = o.passedOver(v.b, acts[:i]) > maxPassedOver
			o.judge(t, v, a.Piece, m)
		}
	}
	for _, v := range views {
		v.restore()
	}
}

// passedOver returns how many pieces others have requested since a blob's last request, after the
// first actions of a step.
func (o *picker) passedOver(b *blob, acts []Action) int {
	n := o.passed[b]
	for _, a := range acts {
		if r, ok := a.(RequestPiece); ok && r.Digest == b.digest {
			n = 0
		} else if ok {
			n++
		}
	}
	return n
}

// idle checks, after a step in which the core requests as many pieces as it may, that there is no
// other request that it could have made.
func (o *picker) idle(t rapid.TB, c *Core, ev Event, acts []Action, cancels bool) {
	t.Helper()
	looked := o.due
	switch e := ev.(type) {
	case PieceArrived:
		if slices.ContainsFunc(acts, func(a Action) bool { x, ok := a.(CancelPiece); return ok && x.Piece != e.Piece }) {
			return // the cancelled requests made room
		}
		looked = append(looked, c.blobs[e.Digest])
	case PieceFailed:
		if m := c.member(e.From); cancels && m != nil && m.Zone != c.cfg.Zone {
			return // as after a Tick
		}
		if o.under {
			looked = append(looked, c.blobs[e.Digest])
		}
	case Tick:
		if cancels {
			return // the next tick uses the room that cancelled requests left
		}
	}
	if slices.ContainsFunc(acts, func(a Action) bool { _, ended := a.(GiveUp); return ended }) {
		return
	}
	for _, b := range looked {
		if b == nil || !b.state.fetches() || c.blobs[b.digest] != b {
			continue
		}
		v := newView(c, b, nil)
		if !v.room() {
			continue
		}
		for _, n := range b.neighbours.all {
			if n.near && v.usable(n) && v.offers(n) {
				t.Fatalf("%T: %s has missing pieces and is not asked: %d of %d requests, %d receiving", ev, n.peer.ID, len(v.requests), v.limit(), b.requests.receiving)
			}
		}
	}
}

// judge checks one request against the rules.
func (o *picker) judge(t rapid.TB, v *view, p PieceIndex, to *member) {
	t.Helper()
	n := to.in(v.b)
	if n == nil || !n.have.Has(p) || v.b.have.Has(p) || !v.usable(n) {
		t.Fatalf("piece %d is requested from %s, which lacks it or must not be asked", p, to.ID)
	}
	first := slices.IndexFunc(v.requests, func(f request) bool { return f.piece == p })
	switch {
	case first >= 0:
		o.hedges++
		v.hedge(t, p, n, v.requests[first])
	case n.near:
		o.picks++
		v.pick(t, p, n)
	default:
		o.imports++
		v.importing(t, p, n)
	}
}

// view is the state of a blob's session as it was before a request.
type view struct {
	c         *Core
	b         *blob
	requests  []request
	fetch     []uint32 // the origin fetch that brings each piece
	fetches   int
	overtakes bool
	overdue   bool
	delivered PeerID // sent the piece that is being handled
	taken     []*member
}

func newView(c *Core, b *blob, ev Event) *view {
	v := &view{c: c, b: b, requests: slices.Clone(b.requests.all), fetches: len(b.origin.fetches), overtakes: b.origin.overtakes()}
	for i := range b.pieces {
		v.fetch = append(v.fetch, b.pieces[i].fetch)
	}
	if e, ok := ev.(PieceArrived); ok {
		v.delivered = e.From
	}
	return v
}

// unask removes a request from the view, as if it had not been made.
func (v *view) unask(p PieceIndex, to *member) {
	i := slices.IndexFunc(v.requests, func(f request) bool { return f.piece == p && f.to == to })
	v.requests = slices.Delete(v.requests, i, i+1)
	v.taken = append(v.taken, to)
	to.requests--
}

func (v *view) unfetch(id uint32) {
	v.fetches--
	v.overtakes = slices.ContainsFunc(v.b.origin.fetches, func(f *fetch) bool { return f.overtakes() && uint32(f.id) < id })
	for i := range v.fetch {
		if v.fetch[i] == id {
			v.fetch[i] = 0
		}
	}
}

func (v *view) restore() {
	for _, m := range v.taken {
		m.requests++
	}
}

func (v *view) lacking(p PieceIndex) bool {
	for _, f := range v.requests {
		if f.piece == p {
			return false
		}
	}
	return !v.b.have.Has(p) && v.fetch[p] == 0 && (v.b.state != streaming || v.b.target.Has(p))
}

func (v *view) usable(n *neighbour) bool {
	limit := max(v.c.cfg.PlacesPerPeer(v.b.requests.near), min(1+int(n.peer.path.window()/MinPieceSize), maxPlaces))
	if !n.near {
		limit = MaxLines * MaxQueued // the audit checks each line
	}
	if n.peer.slow || v.b.requests.spread && n.near || v.overtakes && !v.overdue {
		limit = 1 // it is slow, or there are enough others
	}
	return int(n.peer.requests) < limit && v.c.now >= n.peer.pausedUntil && v.c.now >= n.peer.bannedUntil
}

func (v *view) offers(n *neighbour) bool {
	for i := range v.b.pieces {
		if p := PieceIndex(i); n.have.Has(p) && v.lacking(p) && !v.spared(n, p) {
			return true
		}
	}
	return false
}

// spared reports whether a neighbour is a bottleneck, and either a quick one that is none has a piece
// too, or another host is to get it first.
func (v *view) spared(n *neighbour, p PieceIndex) bool {
	standsIn := func(o *neighbour) bool {
		return o.near && o.have.Has(p) && !o.peer.slow && o.peer.slowness < 2 && !v.c.isBottleneck(o.peer)
	}
	others := v.near(p) == 1 && !v.b.requests.portion.has(p)
	return v.c.isBottleneck(n.peer) && (others || slices.ContainsFunc(v.b.neighbours.all, standsIn))
}

// near counts the neighbours of our zone that have a piece.
func (v *view) near(p PieceIndex) (k int) {
	for _, n := range v.b.neighbours.all {
		if n.near && n.have.Has(p) {
			k++
		}
	}
	return k
}

// limit returns how many pieces of the blob may arrive from peers at a time: its share of
// Outstanding, at least two. A seed without local readers takes none while it reads the origin for
// others, and two after that.
func (v *view) limit() int {
	sessions := 0
	for _, b := range v.c.order {
		if b.state.fetches() && b.missing > 0 && !b.behind {
			sessions++
		}
	}
	n := max(v.c.cfg.Outstanding/max(sessions, 1), 2)
	if v.b.behind {
		if n = min(n, 2); v.c.fullPieceTime >= PassTime {
			n = 0
		}
	} else if v.b.forPeers && len(v.b.readers) == 0 {
		if n = min(n, 2); v.fetches > 0 {
			n = 0
		}
	} else if v.b.requests.crowd {
		n = min(n, crowdTransfers)
	}
	return n
}

// room reports whether one more piece may be requested: on fast links there may be QueuedRequests
// more requests than pieces that may come in at a time.
func (v *view) room() bool {
	n, flow, near := v.limit(), 0, 0
	for _, f := range v.requests {
		if f.line > 0 {
			continue
		}
		if near++; f.flows() {
			flow++
		}
	}
	queued := v.c.cfg.QueuedRequests
	if v.c.passable() {
		queued = 0
	}
	return flow < n && near < n+queued
}

// pick checks a request to a peer in our zone.
func (v *view) pick(t rapid.TB, p PieceIndex, n *neighbour) {
	t.Helper()
	if !v.lacking(p) || !v.room() {
		t.Fatalf("piece %d is requested with %d of %d requests; brought by fetch %d", p, len(v.requests), v.limit(), v.fetch[p])
	}
	if q, who := v.blocked(); who != nil {
		if p != q || n != who {
			t.Fatalf("piece %d is requested from %s, while a reader waits for %d, which %s has", p, n.peer.ID, q, who.peer.ID)
		}
		return
	}
	if v.spared(n, p) {
		t.Fatalf("piece %d is requested from the bottleneck %s, which is to be spared it", p, n.peer.ID)
	}
	for _, o := range v.b.neighbours.all {
		if o.near && v.usable(o) && v.offers(o) && v.cost(o) < v.cost(n) {
			t.Fatalf("%s is asked at a cost of %v, %s has missing pieces at %v", n.peer.ID, v.cost(n), o.peer.ID, v.cost(o))
		}
	}
	trades := func(o *neighbour) bool { return o.lacksPieces() && (v.c.cfg.Seed || !o.peer.Seed) }
	inOrder := !n.peer.slow && n.peer.slowness < 2 && !slices.ContainsFunc(v.b.neighbours.all, trades)
	for i := range v.b.pieces {
		switch q := PieceIndex(i); {
		case !n.have.Has(q) || !v.lacking(q) || v.spared(n, q):
		case inOrder && v.lead(q) < v.lead(p):
			t.Fatalf("piece %d is requested from %s by a host that pulls alone; piece %d is needed sooner", p, n.peer.ID, q)
		case !inOrder && v.near(q) < v.near(p):
			t.Fatalf("piece %d is requested from %s, and %d have it; piece %d is rarer with %d", p, n.peer.ID, v.near(p), q, v.near(q))
		}
	}
}

// lead returns by how many pieces p is ahead of the nearest local reader. Pieces that nobody reads
// come after all others.
func (v *view) lead(p PieceIndex) int {
	lead := len(v.b.pieces) + int(p)
	for _, r := range v.b.readers {
		if first, end := v.b.ahead(r); first <= p && p < end {
			lead = min(lead, int(p-first))
		}
	}
	return lead
}

// blocked returns the first piece that a local reader waits for and a peer in our zone can
// provide, and that peer.
func (v *view) blocked() (PieceIndex, *neighbour) {
	for _, r := range v.b.readers {
		for i := range v.b.pieces {
			p := PieceIndex(i)
			off, size := v.b.layout.Span(p)
			if off+size <= r.off || r.end >= 0 && off >= r.end || v.b.have.Has(p) {
				continue
			}
			if n := v.best(p, true, nil); v.lacking(p) && n != nil {
				return p, n
			}
			break // the reader waits for this piece, wherever it comes from
		}
	}
	return 0, nil
}

// cost returns the core's cost of a neighbour, but 0 for the one that has just delivered a piece.
func (v *view) cost(n *neighbour) float32 {
	if n.peer.ID == v.delivered {
		return 0
	}
	return cost(n)
}

// best returns the provider of a piece: the lowest cost, then the lowest RTT, then the lowest id.
func (v *view) best(p PieceIndex, near bool, not *member) (best *neighbour) {
	for _, n := range v.b.neighbours.all {
		if n.near != near || n.peer == not || !n.have.Has(p) || !v.usable(n) || not == nil && v.b.requests.sparesAwaited(n, p) {
			continue
		}
		if best == nil || cost(n) < cost(best) || cost(n) == cost(best) && n.peer.RTT < best.peer.RTT {
			best = n
		}
	}
	return best
}

// hedge checks a second request for a piece.
func (v *view) hedge(t rapid.TB, p PieceIndex, n *neighbour, first request) {
	t.Helper()
	if v.b.requests.isTrickling(first) && !n.peer.slow {
		return
	}
	if age := v.c.now.Sub(first.sentAt); age < v.c.cfg.HedgeFloor {
		t.Fatalf("piece %d is requested again after %v", p, age)
	}
	best := v.best(p, true, first.to)
	if best == nil {
		best = v.best(p, false, first.to)
	}
	if n != best {
		t.Fatalf("piece %d is requested again from %s, best is %s", p, n.peer.ID, best.peer.ID)
	}
}

// importing checks a request to a peer in another zone.
func (v *view) importing(t rapid.TB, p PieceIndex, n *neighbour) {
	t.Helper()
	answering := func(o *neighbour) bool { return o.near && o.have.Has(p) }
	if slices.ContainsFunc(v.b.neighbours.all, answering) || !v.lacking(p) {
		t.Fatalf("piece %d is imported although it is under way, or at a neighbour of the zone that answers", p)
	}
	if v.b.claims.ofPiece(p).state != granted && v.b.state != streaming {
		t.Fatalf("piece %d is imported without a lease", p)
	}
	if !n.have.Has(p) || !v.usable(n) {
		t.Fatalf("piece %d is imported from %s: has it: %v, usable: %v", p, n.peer.ID, n.have.Has(p), v.usable(n))
	}
	for _, o := range v.b.neighbours.all {
		idle := o.peer.requests == 0 && n.peer.requests == 0 && !v.c.isWarm(o)
		alike := o.peer.Zone == n.peer.Zone && o.peer.Seed == n.peer.Seed && idle && v.c.isWarm(o) == v.c.isWarm(n) && o.peer.slowness == n.peer.slowness
		if alike && o.have.Has(p) && v.usable(o) && cost(o) < cost(n) {
			t.Fatalf("piece %d is imported from %s at a cost of %v, %s has it at %v", p, n.peer.ID, cost(n), o.peer.ID, cost(o))
		}
	}
}
