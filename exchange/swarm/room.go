package swarm

import "slices"

// introduction says how we came to know a neighbour. The limit on the number of neighbours
// depends on it.
type introduction uint8

const (
	bySearch     introduction = iota // found by a search, which names the same few peers to all
	byRendezvous                     // an arbiter chose it for us
	byCell                           // the introducer of one of our cells chose it
	byItself                         // it greeted us or sent an AskSeed to this seed, or the mesh is small
	byDenial                         // it has the lease on a unit that we were denied
	byRange                          // it asked this seed for a range, which no other node would bring to it
)

// roomFor reports whether m may become a neighbour. Seeds always may, and so may hosts that ask
// this seed for a range. In our zone the limit depends on how we came to know m. We choose up to
// half of Config.Neighbours ourselves. On average as many other nodes choose us, but a node that
// has been in the swarm for long is chosen more often, so the limit is much higher for nodes that
// choose us.
func (ns *neighbourhood) roomFor(m *member, why introduction) bool {
	n := countIf(ns.all, func(o *neighbour) bool { return o.peer.Zone == m.Zone && ns.takesRoom(o, why) })
	switch {
	case m.Seed, why == byRange:
		return true
	case m.Zone == ns.cfg.Zone:
		return n < ns.cfg.Neighbours/4*[...]int{bySearch: 1, byRendezvous: 2, byCell: 2, byItself: 12, byDenial: 16}[why]
	case ns.turnsAway(m):
		return false
	}
	return n < 4*ns.cfg.Importers // the importers of a zone change as nodes join
}

// takesRoom reports whether neighbour n counts against the limit for a new neighbour that we met in
// the given way. The dependents of a scout greet it at once. They must not keep it from greeting
// the other scouts and the providers. A late scout has its neighbours already, so it takes more
// from the arbiters only if too few are left.
func (ns *neighbourhood) takesRoom(n *neighbour, why introduction) bool {
	if why == byRendezvous && ns.b.cells.role == lateScout {
		return true
	}
	chosenByScout := why < byItself && ns.b.cells.isScout() && ns.members.isLarge(ns.cfg.Zone)
	return !chosenByScout || !n.near || n.why == why
}

// turnsAway reports whether this seed refuses a host of another zone as a neighbour. It accepts only
// importers, unless it fetches the blob just for its own clients, as any host would.
func (ns *neighbourhood) turnsAway(m *member) bool {
	b := ns.b
	forItself := b.state.incomplete() && !b.forPeers
	if !ns.me.Seed || forItself {
		return false
	}
	isFarHost := !m.Seed && m.Zone != ns.cfg.Zone
	return isFarHost && !b.rendezvous.enlisted(m.ID, m.Zone)
}

// handleTurnedAway removes a neighbour that had no room for our connection.
func (ns *neighbourhood) handleTurnedAway(id PeerID) {
	if ns.member(id).in(ns.b) != nil {
		ns.noteNoRoom(id)
		ns.remove(id)
	}
}

// noteNoRoom notes that a peer has no room for us. In a large zone we are told of the same peers each time
// that we ask, so we have to pass over this one to get to the others.
func (ns *neighbourhood) noteNoRoom(id PeerID) {
	ns.lackedRoom = true
	n := ns.member(id).in(ns.b)
	if n == nil || !n.near || !ns.members.isLarge(ns.cfg.Zone) {
		return
	}
	if !slices.Contains(ns.withoutRoom, id) {
		ns.withoutRoom = append(ns.withoutRoom, id)
	}
}
