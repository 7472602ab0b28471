package topology

import (
	"cmp"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

// role is the part that this node has in the mesh, as far as it decides to which members the node
// connects.
type role struct {
	backbone    bool      // it is a seed or a relay
	watched     []peer.ID // the election of relays has to know whether these members are alive
	unreachable bool      // members cannot dial it
}

// SetElection records the result of an election of relays. There is one every few seconds; see
// gossip.Config.Elected.
func (m *Map) SetElection(backbone bool, watched []peer.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.role.backbone != backbone || !slices.Equal(m.role.watched, watched) {
		m.role.backbone, m.role.watched, m.chooseAgain = backbone, watched, true
		m.wake()
	}
	if m.large {
		m.checkWatchedRelays()
	}
}

// SetUnreachable says whether members have found that they cannot dial this node.
func (m *Map) SetUnreachable(unreachable bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.role.unreachable, m.chooseAgain = unreachable, true
	m.wake()
}

// Neighbours returns the members that this node wants to stay connected to, in no order.
func (m *Map) Neighbours() (ids []peer.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, e := range m.active {
		if e.protected {
			ids = append(ids, id)
		}
	}
	return ids
}

// chooseNeighbours marks the members that this node should be connected to, and protects their
// connections. mu is held.
func (m *Map) chooseNeighbours() {
	wanted, members := m.wanted(), 1
	for id, e := range m.peers {
		if e.known {
			members++
		}
		if wanted(e) == e.protected {
			continue
		}
		if e.protected = !e.protected; e.protected {
			m.host.ConnManager().Protect(id, protectTag)
		} else {
			m.host.ConnManager().Unprotect(id, protectTag)
		}
		m.touch(e)
	}
	m.large, m.chooseAgain = members >= m.cfg.Sizes.Large, false
}

// wanted returns a function that reports whether this node should be connected to a peer. mu is
// held, and must stay so while the function is used.
func (m *Map) wanted() func(*entry) bool {
	all := make([]*entry, 0, len(m.peers))
	for _, e := range m.peers {
		if e.known {
			all = append(all, e)
		}
	}
	if len(all) < m.cfg.Sizes.Small {
		return func(e *entry) bool { return e.known }
	}
	// Relays are ordinary hosts, so a node of a large mesh connects to them only if it needs them.
	withRelays := len(all)+1 < m.cfg.Sizes.Large || m.role.backbone || m.role.unreachable
	chosen := make(map[*entry]bool)
	choose := func(list ...*entry) {
		for _, e := range list {
			chosen[e] = true
		}
	}
	var near, farSeeds, farRelays []*entry
	for _, e := range m.byWeight(all) {
		switch relay := e.member.Relay && withRelays; {
		case e.member.Zone == m.cfg.Zone:
			near = append(near, e)
			if relay || e.member.Seed || slices.Contains(m.role.watched, e.id) {
				choose(e)
			}
		case e.member.Seed:
			farSeeds = append(farSeeds, e)
		case relay || e.member.Relay && m.cfg.Inferred && m.cfg.Zone == Undecided: // any zone may be ours
			farRelays = append(farRelays, e)
		}
	}
	if len(near) >= m.cfg.Sizes.Small {
		near = firstReachable(near, m.cfg.Sizes.ZoneNeighbours)
	}
	choose(near...)
	choose(firstReachable(slices.Concat(farSeeds, farRelays), maxRemote)...)
	if !withRelays && (len(farSeeds) == 0 || m.cfg.Inferred) {
		// Coordinates, the choice of the zone and the test of our ports need peers in other zones.
		choose(firstReachable(all, m.cfg.Sizes.ZoneNeighbours)...)
	}
	return func(e *entry) bool { return chosen[e] }
}

// firstReachable returns the start of list up to the n-th reachable entry, or all of list if it
// has fewer. The unreachable entries before that are included, so that the node still dials them.
// Taking the first n entries would not do, because they could all be dead: in a large mesh dead
// members stay known for a long time, and many may have died together.
func firstReachable(list []*entry, n int) []*entry {
	for i, e := range list {
		if e.isReachable() {
			if n--; n == 0 {
				return list[:i+1]
			}
		}
	}
	return list
}

func (e *entry) isReachable() bool { return e.connected || e.failures < unreachableAfter }

// byWeight sorts entries by their rendezvous weight for this node.
func (m *Map) byWeight(list []*entry) []*entry {
	slices.SortFunc(list, func(a, b *entry) int { return cmp.Compare(b.weight, a.weight) })
	return list
}
