package vnet

import "github.com/meshd-project/meshd/exchange/swarm"

// Member returns the event that introduces one node (about) to another (to).
func (t *Topology) Member(to, about int32) swarm.Member {
	n := &t.Nodes[about]
	return swarm.Member{
		ID: n.ID, Zone: t.Scenario.Zones[n.Zone].Name, Seed: n.Seed, Relay: n.Relay, Unreachable: n.Unreachable,
		RTT: t.RTT(to, about), Forwarded: to != about && n.Unreachable && t.Nodes[to].Unreachable, Detour: t.detour(to, about),
	}
}

// NodeSet is a set of nodes.
type NodeSet []uint64

// NewNodeSet returns an empty set that has room for a number of nodes.
func NewNodeSet(nodes int) NodeSet { return make(NodeSet, (nodes+63)/64) }

func (s NodeSet) Has(i int32) bool { return s[i/64]&(1<<(i%64)) != 0 }

func (s NodeSet) Add(i int32) { s[i/64] |= 1 << (i % 64) }

func (s NodeSet) Remove(i int32) { s[i/64] &^= 1 << (i % 64) }

// KnownAtStart returns the nodes that a node knows at the start: its zone, all seeds and relays,
// and some contacts in every other zone. Seeds and relays know all nodes. In a small mesh, every
// node knows all others.
func (t *Topology) KnownAtStart(a int32) NodeSet {
	s := NewNodeSet(len(t.Nodes))
	if t.fullMesh {
		for i := range t.Nodes {
			s.Add(int32(i))
		}
		return s
	}
	for _, i := range t.Zones[t.ZoneOf[a]] {
		s.Add(i)
	}
	for _, i := range t.knownToAll {
		s.Add(i)
	}
	if n := &t.Nodes[a]; n.Seed || n.Relay {
		for i := range t.Nodes {
			s.Add(int32(i))
		}
		return s
	}
	for z := range t.Zones {
		for i := range t.Scenario.Mesh.Contacts {
			if z != int(t.ZoneOf[a]) {
				s.Add(t.contact(a, z, i))
			}
		}
	}
	return s
}

// contact returns the i-th contact of a node in another zone.
func (t *Topology) contact(a int32, zone, i int) int32 {
	z := t.Zones[zone]
	return z[Mix(t.Salt^uint64(keyContact)<<40^Mix(uint64(a)<<24|uint64(zone)<<8|uint64(i)))%uint64(len(z))]
}
