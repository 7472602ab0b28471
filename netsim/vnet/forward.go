package vnet

// noForwarder stands for the forwarder of a flow that goes straight to its receiver.
const noForwarder = -1

// drawUnreachable draws the hosts that no other node can dial.
func (t *Topology) drawUnreachable() {
	for z, zone := range t.Scenario.Zones {
		for _, i := range t.Sample(t.Zones[z][:zone.OrdinaryHosts()], zone.UnreachableHosts(), keyUnreachable<<32) {
			t.Nodes[i].Unreachable = true
		}
	}
}

// detour reports whether bytes between two nodes have to pass a zone that is neither's.
func (t *Topology) detour(a, b int32) bool {
	closed := func(i int32) bool { return t.Nodes[i].Unreachable && t.Scenario.Zones[t.ZoneOf[i]].Closed() }
	return a != b && closed(a) && closed(b)
}

// forwarder returns the node that bytes from src to dst pass, or noForwarder if one of the two can
// be dialled. It returns false if they need a forwarder and no living node can be dialled. A pair
// keeps its forwarder while that lives.
func (net *Network) forwarder(src, dst int32) (int32, bool) {
	t := net.topo
	if src == OriginNode || !t.Nodes[src].Unreachable || !t.Nodes[dst].Unreachable {
		return noForwarder, true
	}
	best, least := int32(noForwarder), 0.0
	for i := range int32(len(t.Nodes)) {
		if t.Nodes[i].Unreachable || net.dead[i] {
			continue
		}
		lot := Uniform(Mix(t.Salt ^ Mix(uint64(src)<<40|uint64(dst)<<20|uint64(i))))
		if order := t.forwarderRank(i, src, dst) + lot; best == noForwarder || order < least {
			best, least = i, order
		}
	}
	return best, best != noForwarder
}

// forwarderRank orders the nodes that could forward bytes from src to dst, as the daemon does.
// Nodes to which all nodes connect come first. Within each of the two groups, nodes in the zone of
// src or dst come first.
func (t *Topology) forwarderRank(i, src, dst int32) (rank float64) {
	n := &t.Nodes[i]
	if !t.fullMesh && !n.Seed && !n.Relay {
		rank += 2
	}
	if n.Zone != t.ZoneOf[src] && n.Zone != t.ZoneOf[dst] {
		rank++
	}
	return rank
}
