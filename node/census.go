package node

import "github.com/meshd-project/meshd/node/admin/fleet"

// openCensus makes the part that finds the members of all zones, and answers other nodes that do so.
func openCensus(id *identity, m *mesh, c *closers) *fleet.Census {
	census := &fleet.Census{
		Host: m.host, Zone: m.zone.Name, Sizes: m.cfg.Sizes,
		Hosts: m.topology.Hosts, Admits: id.gate.Admits, AddrFilter: m.addrFilter.Others,
	}
	c.addStop(census.Serve())
	return census
}
