package swarm

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"pgregory.net/rapid"
)

// Check fails a test if the core's state contradicts itself or is larger than it may be. It
// recounts everything with plain loops. Tests call it after every step.
func Check(t rapid.TB, c *Core) {
	t.Helper()
	if broken := audit(c); len(broken) > 0 {
		t.Fatalf("at %d ns:\n%s", c.now, strings.Join(broken, "\n"))
	}
}

// Broken returns the rules that a core breaks, for tests without a rapid.TB.
func Broken(c *Core) []string { return audit(c) }

// auditor checks the state of a core and collects the rules that it breaks.
type auditor struct {
	c      *Core
	where  string
	broken []string
}

func audit(c *Core) []string {
	a := &auditor{c: c, where: "core"}
	a.members()
	a.blobs()
	a.uploads()
	a.paths()
	for _, b := range c.order {
		a.where = "blob " + b.digest.Encoded()[:6]
		a.session(b)
		a.store(b)
		a.neighbours(b)
		a.availability(b)
		a.requests(b)
		a.fetches(b)
		a.claims(b)
		a.memory(b)
	}
	return a.broken
}

// rule notes a broken rule if holds is false.
func (a *auditor) rule(holds bool, format string, args ...any) {
	if !holds {
		a.broken = append(a.broken, a.where+": "+fmt.Sprintf(format, args...))
	}
}

// members checks that the counters of each member agree with the requests, leases and neighbours
// of all blobs.
func (a *auditor) members() {
	c := a.c
	a.rule(reflect.DeepEqual(*strangers, peerStats{shared: true, slowness: 1}), "strangers have changed: %+v", *strangers)
	for i, m := range c.members.all {
		a.rule(c.member(m.ID) == m, "member %s is not found by its id", m.ID)
		a.rule(i == 0 || c.members.all[i-1].ID < m.ID, "members out of order at %s", m.ID)
		asked, followed, holding, leases, bonds := 0, 0, 0, 0, 0
		for _, b := range c.order {
			for _, f := range b.requests.all {
				if f.to == m {
					asked++
				}
				if f.to == m && f.holdsLine {
					holding++
				}
				if f.to == m && f.follows {
					followed++
				}
			}
			for _, l := range b.leases.held {
				if l.holder == m.ID {
					leases++
				}
			}
			for _, n := range b.neighbours.all {
				if n.peer == m {
					bonds++
				}
			}
		}
		a.rule(int(m.requests) == asked, "%s has %d requests by its counter, in fact %d", m.ID, m.requests, asked)
		a.rule(len(m.followed) == followed && followed <= maxFollowed, "%s has %d requests for arriving pieces, in fact %d", m.ID, len(m.followed), followed)
		onLines := 0
		for _, l := range m.lines {
			onLines, holding = onLines+l.requests, holding-l.follows
			a.rule(l.requests >= l.follows && l.follows >= 0 && l.requests <= MaxQueued, "a line to %s is %+v", m.ID, l)
		}
		a.rule(holding == 0, "%d more requests hold a line to %s than the lines count", holding, m.ID)
		a.rule(onLines <= asked && asked-onLines <= maxPlaces, "%d requests at %s, %d of them on lines", asked, m.ID, onLines)
		a.rule(int(m.leases) == leases, "%s has %d leases by its counter, in fact %d", m.ID, m.leases, leases)
		a.rule(m == c.me || leases <= maxLeases, "%d leases of %s", leases, m.ID)
		for n := m.neighbourhoods; n != nil; n = n.next {
			a.rule(n.peer == m && slices.Contains(n.b.neighbours.all, n), "%s is linked to a blob of which it is no neighbour", m.ID)
			bonds--
		}
		a.rule(bonds == 0, "%s is neighbour for %d blobs more than it is linked to", m.ID, bonds)
	}
}

// blobs checks the lists of blobs, and that each blob that needs ticks is scheduled.
func (a *auditor) blobs() {
	c := a.c
	wanted := 0
	for _, b := range c.order {
		a.rule(c.blobs[b.digest] == b, "blob %s is not found by its digest", b.digest)
		a.rule(b.isScheduled == slices.Contains(c.scheduled, b), "blob %s is marked as scheduled: %v", b.digest, b.isScheduled)
		a.rule(b.isScheduled || !b.state.incomplete(), "blob %s is fetched but not scheduled", b.digest)
		a.rule(b.isScheduled || len(b.neighbours.unannounced) == 0, "new pieces of %s are never announced", b.digest)
		if b.state.wanted() {
			wanted++
		}
	}
	a.rule(len(c.blobs) == len(c.order), "%d blobs, %d in order", len(c.blobs), len(c.order))
	a.rule(len(c.order) <= maxBlobs+wanted, "%d blobs", len(c.order))
	for i, b := range c.scheduled {
		a.rule(c.blobs[b.digest] == b && !slices.Contains(c.scheduled[:i], b), "blob %s is scheduled twice or forgotten", b.digest)
	}
}

// uploads checks the requests of peers against the limits.
func (a *auditor) uploads() {
	c, u := a.c, &a.c.uploads
	seen := map[uint64]bool{}
	far, zones := map[bool]int{}, map[string]bool{}
	for _, q := range u.active {
		if far[q.far]++; q.far {
			zones[q.to.Zone] = true
		}
		a.rule(!seen[q.xfer], "upload %d is there twice", q.xfer)
		seen[q.xfer] = true
	}
	// One more may run beside those of a single peer; the model in uploadoracle_test.go checks when.
	// Each other zone gets its slots, even if wide paths have used up maxFarUploads.
	abroad := maxFarUploads + len(zones)*(c.cfg.FarSlots+1)
	a.rule(far[false] <= c.cfg.UploadSlots+1 && far[true] <= abroad, "%d uploads into the own zone, %d into others", far[false], far[true])
	far = map[bool]int{}
	for _, q := range u.queue {
		far[q.far]++
		a.rule(!seen[q.xfer], "upload %d is there twice", q.xfer)
		seen[q.xfer] = true
		a.rule(c.member(q.to.ID) == q.to, "upload %d waits for %s, which is gone", q.xfer, q.to.ID)
	}
	a.rule(far[false] <= max(c.cfg.UploadQueue, c.cfg.UploadSlots) && far[true] <= c.cfg.ImportQueue, "%d requests of the own zone wait, %d of others", far[false], far[true])
}

// paths checks that the bytes under way on each path are those of its requests or uploads.
func (a *auditor) paths() {
	c, bytes := a.c, map[*path]int64{}
	for _, b := range c.order {
		for _, r := range b.requests.all {
			bytes[r.sample.path] += r.sample.bytes
		}
	}
	for _, q := range c.uploads.active {
		bytes[q.sample.path] += q.sample.bytes
	}
	for _, z := range slices.Concat(c.zones.all, c.uploads.toZones.all) {
		a.rule(z.underWay == bytes[&z.path], "zone %s: %d bytes under way by the counter, in fact %d", z.zone, z.underWay, bytes[&z.path])
	}
	for _, m := range c.members.all {
		a.rule(m.path.underWay == bytes[&m.path], "%s: %d bytes under way by the counter, in fact %d", m.ID, m.path.underWay, bytes[&m.path])
	}
}

// session checks that the state of a blob agrees with what is known of it and under way for it.
func (a *auditor) session(b *blob) {
	if !b.state.wanted() {
		a.rule(!b.forPeers && len(b.readers) == 0 && len(b.discovery.queries) == 0, "unwanted, with readers or queries")
	}
	if !b.state.incomplete() {
		a.rule(len(b.requests.all) == 0 && len(b.origin.fetches) == 0, "state %d, with requests", b.state)
	}
	if b.state == verifying || b.state == held {
		a.rule(b.missing == 0, "state %d, with %d pieces missing", b.state, b.missing)
	}
	a.rule(b.state == idle || b.state == sizing == (b.size < 0), "state %d, size %d", b.state, b.size)
	for i := range b.have.Len() {
		p := PieceIndex(i)
		a.rule(!b.have.Has(p) || b.keeps(p), "piece %d is in memory, and no reader needs it soon", i)
	}
	for _, f := range b.requests.all {
		a.rule(b.state != streaming || b.target.Has(f.piece), "piece %d is requested outside the window", f.piece)
	}
	for i, r := range b.readers {
		a.rule(!slices.ContainsFunc(b.readers[:i], func(o reader) bool { return o.kind == localReader && r.kind == localReader && o.id == r.id }), "reader %d is there twice", r.id)
	}
}

// store checks that the counts of present and missing pieces agree with the blob's set of pieces.
func (a *auditor) store(b *blob) {
	pieces := 0
	if b.size >= 0 {
		pieces = LayoutOf(b.size).Pieces()
	}
	have := 0
	for i := range pieces {
		if b.have.Has(PieceIndex(i)) {
			have++
		}
	}
	a.rule(len(b.pieces) == pieces && b.have.Len() == pieces, "%d pieces and a set of %d, want %d", len(b.pieces), b.have.Len(), pieces)
	a.rule(b.missing == pieces-have, "%d count as missing, %d are", b.missing, pieces-have)
	for _, p := range b.neighbours.unannounced {
		a.rule(b.have.Has(p), "piece %d is to be announced and not here", p)
	}
	a.rule(len(b.neighbours.unannounced) <= pieces, "%d pieces to announce of %d", len(b.neighbours.unannounced), pieces)
}

// neighbours checks that the neighbours are in order, and that the counter of each one's pieces is
// right.
func (a *auditor) neighbours(b *blob) {
	near := 0
	for i, n := range b.neighbours.all {
		id := n.peer.ID
		a.rule(i == 0 || b.neighbours.all[i-1].peer.ID < id, "neighbours out of order at %s", id)
		a.rule(n.b == b && a.c.member(id) == n.peer && n.peer != a.c.me, "neighbour %s is no member, or belongs to another blob", id)
		a.rule(n.have.Len() == 0 || n.have.Len() == len(b.pieces), "%s has a set of %d pieces of %d", id, n.have.Len(), len(b.pieces))
		has := 0
		for p := range n.have.Len() {
			if n.have.Has(PieceIndex(p)) {
				has++
			}
		}
		a.rule(n.count == has, "%s has %d pieces by its counter, in fact %d", id, n.count, has)
		if n.near && !n.peer.Seed {
			near++
		}
	}
	a.rule(near <= 4*a.c.cfg.Neighbours, "%d neighbours of the zone", near)
}

// availability checks, for each piece, the counters of neighbours that have it and the mark that
// it is under way.
func (a *auditor) availability(b *blob) {
	for i := range b.pieces {
		p := PieceIndex(i)
		near, far := 0, 0
		for _, n := range b.neighbours.all {
			switch {
			case !n.have.Has(p):
			case n.near:
				near++
			default:
				far++
			}
		}
		v := &b.avail
		a.rule(int(v.nearCount[i]) == near && v.near.Has(p) == (near > 0), "piece %d: %d nearby counted, %v, %d are", i, v.nearCount[i], v.near.Has(p), near)
		a.rule(int(v.farCount[i]) == far && v.far.Has(p) == (far > 0), "piece %d: %d abroad counted, %v, %d are", i, v.farCount[i], v.far.Has(p), far)
		busy := b.pieces[i].fetch != 0
		for _, f := range b.requests.all {
			busy = busy || f.piece == p
		}
		a.rule(v.busy.Has(p) == busy, "piece %d is marked as under way: %v", i, v.busy.Has(p))
	}
}

// requests checks that each request under way is for a missing piece and goes to a neighbour, and
// that there are not too many.
func (a *auditor) requests(b *blob) {
	cfg := &a.c.cfg
	flowing, far := 0, 0
	for i, f := range b.requests.all {
		if f.line > 0 {
			far++
		} else if f.flows() {
			flowing++
		}
		a.rule(int(f.piece) < len(b.pieces) && !b.have.Has(f.piece), "piece %d is requested, and here or beyond the end", f.piece)
		a.rule(slices.ContainsFunc(b.neighbours.all, func(n *neighbour) bool { return n.peer == f.to }), "piece %d is requested from %s, which is no neighbour", f.piece, f.to.ID)
		a.rule(i == 0 || b.requests.all[i-1].sentAt <= f.sentAt, "requests out of order at %d", i)
		same := 0
		for _, o := range b.requests.all[:i] {
			if o.piece == f.piece {
				same++
				a.rule(o.to != f.to, "piece %d is requested twice from %s", f.piece, f.to.ID)
			}
		}
		a.rule(same < 2, "piece %d is requested from three peers", f.piece)
	}
	a.rule(b.requests.receiving == flowing, "%d requests are receiving by the counter, in fact %d", b.requests.receiving, flowing)
	most := 2 * (max(cfg.Outstanding, 2) + cfg.QueuedRequests + MaxImports)
	a.rule(b.requests.far == far, "%d requests go to other zones by the counter, in fact %d", b.requests.far, far)
	a.rule(len(b.requests.all) <= most, "%d requests, at most %d may be", len(b.requests.all), most)
}

// fetches checks that there are not too many requests to the origin, and that each piece marked as
// coming from there belongs to one of them.
func (a *auditor) fetches(b *blob) {
	active := b.origin.countActive()
	a.rule(active <= maxParallelFetches+1 && len(b.origin.fetches) <= active+1, "%d fetches, %d of them crawl", len(b.origin.fetches), len(b.origin.fetches)-active)
	for i := range b.pieces {
		id := b.pieces[i].fetch
		if id == 0 {
			continue
		}
		known := slices.ContainsFunc(b.origin.fetches, func(f *fetch) bool { return uint32(f.id) == id })
		a.rule(known, "piece %d comes with fetch %d, which does not exist", i, id)
	}
}

// claims checks that each claim without a verdict is in the list of pending ones: otherwise a
// silent arbiter would never be replaced.
func (a *auditor) claims(b *blob) {
	watched := map[unitOf]bool{}
	for _, u := range b.claims.pending {
		watched[u] = true
		a.rule(b.claims.of(u.scope, u.unit) != nil, "claim on unit %d, which does not exist", u.unit)
	}
	for i, cl := range b.claims.stripes {
		a.rule(cl.state != pending || watched[unitOf{ScopeOrigin, uint32(i)}], "the claim on stripe %d is not in the list", i)
	}
	for i := range b.pieces {
		a.rule(b.claims.ofPiece(PieceIndex(i)).state != pending || watched[unitOf{ScopeZone, uint32(i)}], "the claim on piece %d is not in the list", i)
	}
}

// memory checks that the state of a blob is bounded by the number of its pieces and the size of
// the mesh.
func (a *auditor) memory(b *blob) {
	members, units := len(a.c.members.all), len(b.pieces)+len(b.claims.stripes)
	a.rule(len(b.rendezvous.joiners) <= maxJoiners, "%d joiners", len(b.rendezvous.joiners))
	for i, j := range b.rendezvous.joiners {
		a.rule(!slices.ContainsFunc(b.rendezvous.joiners[:i], func(o joiner) bool { return o.ID == j.ID }), "joiner %s is there twice", j.ID)
	}
	a.rule(len(b.discovery.queries) <= 2*members, "%d queries to %d members", len(b.discovery.queries), members)
	a.rule(len(b.discovery.refused) <= members+units, "%d refused of %d members", len(b.discovery.refused), members)
	a.rule(len(b.discovery.left) <= members, "%d of %d members have left", len(b.discovery.left), members)
	a.rule(len(b.discovery.ignored) <= 3*members+units, "%d ignored of %d members", len(b.discovery.ignored), members)
	a.rule(len(b.claims.pending) <= 4*units, "%d claims wait, of %d units", len(b.claims.pending), units)
	a.rule(len(b.claims.importing) <= 2*len(b.pieces), "%d imports of %d pieces", len(b.claims.importing), len(b.pieces))
	a.rule(len(b.trust.suspects) <= (1+maxRepairs)*len(b.pieces), "%d suspects of %d pieces", len(b.trust.suspects), len(b.pieces))
}
