package swarm

import (
	"slices"
	"time"
)

// If all hosts of a large zone went to the same few arbiters, these would need a connection for each
// host. So a large zone is cut into cells of about Config.Cell hosts, and a host joins the swarm at the
// introducer of its cell. Only the first few hosts of each cell go on as scouts: they join at the
// arbiters, search for providers, claim stripes of the origin and import from other zones. The others
// are dependents: they get the blob from the hosts that came before them.
//
// The zone is cut twice, in independent ways, so each host is in two cells. Pieces therefore pass
// between cells everywhere, and one dead introducer delays nobody. Introducers grant nothing, so nodes
// need not agree on them. They only respond to Join, as all nodes do.

// cuts is the number of ways in which a zone is cut into cells.
const cuts = 2

// cellRole is what a node does for a blob in its cells.
type cellRole uint8

const (
	scout     cellRole = iota // it goes to the arbiters itself, as all nodes of a small zone do
	newcomer                  // no introducer has responded yet, so its role is still open
	dependent                 // enough hosts of its cells came earlier, so it relies on them
	lateScout                 // it relied on other hosts at first, but now goes to the arbiters too
)

// cells is this node's place in the cells of its zone, during one session.
type cells struct {
	part
	role    cellRole
	awaited []PeerID // introducers that have not responded to our Join
	askedAt Time     // when the last Join was sent
}

// isScout reports whether this node goes to the arbiters itself.
func (c *cells) isScout() bool { return c.role == scout || c.role == lateScout }

// enter begins a session. In a large zone this node sends Join to its introducers. It does so even
// if it has to be a scout, because the other scouts alone may be too few to serve it.
func (c *cells) enter() {
	c.role = scout
	c.awaited = nil
	if !c.members.isLarge(c.cfg.Zone) || c.me.Seed || c.b.origin.ref.Zero() {
		return
	}
	c.join()
	if len(c.awaited) > 0 && c.mayDepend() {
		c.role = newcomer
		return
	}
	c.searchWithoutIntroducers()
}

// mayDepend reports whether this node may be a dependent. A node has to be a scout if it fetches only
// some pieces, or if its own request to the origin has failed. An arbiter of the origin is a scout too,
// because it then notices sooner if the holder of a lease hangs.
func (c *cells) mayDepend() bool {
	isArbiter := slices.Contains(c.b.discovery.arbiters(ScopeOrigin), c.me)
	return !isArbiter && !c.b.isSparse() && c.b.origin.works()
}

// searchWithoutIntroducers lets the search of a scout end although its introducers have not responded.
func (c *cells) searchWithoutIntroducers() {
	for _, id := range c.awaited {
		c.b.discovery.answered(id)
	}
}

// join asks the introducers of our cells for members of the swarm. In place of one that still owes a
// response, it asks the next in rank.
func (c *cells) join() {
	c.askedAt = c.now
	for cut := range uint64(cuts) {
		m := c.introducer(cut)
		if m == nil || m == c.me {
			continue
		}
		c.awaited = append(c.awaited, m.ID)
		c.b.discovery.join(m)
	}
}

// count returns the number of cells in each cut.
func (c *cells) count() int {
	return (c.members.inZone[c.cfg.Zone] + c.cfg.Cell - 1) / c.cfg.Cell
}

// introducer returns the introducer of our cell in one cut, or nil if the cell has none. All blobs
// of a repository have the same introducer, so that an image costs no more connections than a
// layer. No host has two such jobs: a host may be an introducer in one cut only, and arbiters are
// left out.
func (c *cells) introducer(cut uint64) *member {
	count := uint64(c.count())
	cellOf := func(m *member) uint64 { return mix(m.key+cut) % count }
	ours := cellOf(c.me)
	arbiters := c.b.discovery.arbiters(ScopeZone)
	mayIntroduce := func(m *member) bool {
		if m.key%cuts != cut || cellOf(m) != ours || m.Zone != c.cfg.Zone {
			return false
		}
		hasOtherJob := m.Seed || m.Relay || slices.Contains(arbiters, m)
		mayNotRespond := m.Unreachable || c.b.fullPeers.has(m.ID) || slices.Contains(c.awaited, m.ID)
		return !hasOtherJob && !mayNotRespond
	}
	ref := c.b.origin.ref
	first := c.b.discovery.firstOf(1, hash64(ref.Registry+"/"+ref.Repository), mayIntroduce)
	if len(first) == 0 {
		return nil
	}
	return first[0]
}

// scoutsPerCell returns how many hosts of each cell become scouts. The importers of a zone are
// chosen among its scouts, so all cells together have at least Config.Importers places for scouts.
func (c *cells) scoutsPerCell() int {
	all := cuts * c.count()
	return (c.cfg.Importers + all - 1) / all
}

// handleMembers handles the response of an introducer. It returns false for any other list of members.
// This node takes half of its neighbours from each cell.
func (c *cells) handleMembers(from PeerID, refs []MemberRef) bool {
	i := slices.Index(c.awaited, from)
	if i < 0 || !c.b.state.incomplete() {
		return false
	}
	c.awaited = slices.Delete(c.awaited, i, i+1)
	c.b.neighbours.greetSome(refs, byCell, c.cfg.Neighbours/2/cuts)
	earlier := countIf(refs, func(r MemberRef) bool { return r.ID != from && c.mayRelyOn(r.ID) })
	switch {
	case earlier < c.scoutsPerCell():
		c.becomeScout(scout)
	case c.role == newcomer:
		c.role = dependent
	}
	return true
}

// mayRelyOn reports whether a host that came earlier would read the origin for us. A host that
// cannot be reached would not: it leaves the origin to others.
func (c *cells) mayRelyOn(id PeerID) bool {
	m := c.member(id)
	return m != nil && m != c.me && !m.Unreachable
}

// forgetPeer replaces an introducer that will not respond.
func (c *cells) forgetPeer(id PeerID) {
	if i := slices.Index(c.awaited, id); i >= 0 {
		c.awaited = slices.Delete(c.awaited, i, i+1)
		c.b.neighbours.seekNow()
	}
}

// check makes this node a scout if it can no longer rely on the hosts that came before it. If no introducer
// responds, it asks others.
func (c *cells) check() {
	switch {
	case c.isScout():
	case !c.mayDepend() || c.waitsInVain():
		c.becomeScout(lateScout)
	case c.role == newcomer && c.now.Sub(c.askedAt) >= c.cfg.Discover:
		c.join()
	}
}

// dependentPatience is how long a dependent waits while nothing comes. It waits longer for each neighbour
// that ranks before it, so that the dependents do not all go to the arbiters at once.
const dependentPatience = 1500 * time.Millisecond

// waitsInVain reports whether nobody seems to bring the blob. It returns false while a seed of our
// zone may fetch the blob, because a seed needs no scouts.
func (c *cells) waitsInVain() bool {
	b := c.b
	if b.origin.takesOver() {
		return true // only an arbiter knows whether somebody reads a blob of unknown size
	}
	isNear := func(m *member) bool { return m.Zone == c.cfg.Zone }
	if b.offered() || len(b.requests.all) > 0 || slices.ContainsFunc(b.discovery.willingSeeds(), isNear) {
		return false
	}
	if len(b.discovery.left) > 0 && !b.pieceSeen {
		return true // a neighbour has given up, probably a scout
	}
	mayBring := func(n *neighbour) bool { return !n.replied || n.mayFetch() || n.stock == verifiedBlob }
	if c.role == dependent && !slices.ContainsFunc(b.neighbours.all, mayBring) {
		return true
	}
	if b.pause.goesOn() && !b.discovery.awaitsSeeds() {
		// A pause counts as progress, but the origin may be silent only for the scouts.
		return b.pause.length() > b.lastResortDelay()
	}
	return b.hasWaitedInTurn(dependentPatience)
}

// becomeScout makes this node go to the arbiters and search for providers. role is scout or lateScout.
func (c *cells) becomeScout(role cellRole) {
	if c.isScout() {
		return
	}
	c.role = role
	c.searchWithoutIntroducers()
	c.b.discovery.awaitGreetings()
	c.b.discovery.joinArbiters()
	c.b.discovery.seekHolders()
}
