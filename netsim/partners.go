package netsim

import (
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// partners are the nodes with which a host has exchanged control messages. Each stands for a
// connection, because the daemon keeps those open for minutes after a pull.
type partners struct {
	set   vnet.NodeSet
	count int
}

func newPartners(nodes int) partners { return partners{set: vnet.NewNodeSet(nodes)} }

func (p *partners) add(node int32) {
	if !p.set.Has(node) {
		p.set.Add(node)
		p.count++
	}
}

func (p *partners) remove(node int32) {
	if p.set.Has(node) {
		p.set.Remove(node)
		p.count--
	}
}

// hasRoomFor reports whether the host accepts a message from a node. A host that has reached its limit of
// connections takes no new partner, unless it sends to that node first. Seeds have no limit.
func (h *host) hasRoomFor(node int32) bool {
	limit := h.w.Topo.Scenario.Host.Connections
	if limit == 0 || h.w.Topo.Nodes[h.id].Seed {
		return true
	}
	return h.partners.count < limit || h.partners.set.Has(node)
}

// handleTurnedAway tells the core that a node had no room for our connection.
func (h *host) handleTurnedAway(by int32) {
	h.partners.remove(by)
	h.step(swarm.TurnedAway{ID: h.peer(by)})
}

// partnersOfHosts returns the number of partners of each node that is no seed.
func (w *world) partnersOfHosts() []int {
	var counts []int
	for _, h := range w.hosts {
		if !w.Topo.Nodes[h.id].Seed {
			counts = append(counts, h.partners.count)
		}
	}
	return counts
}
