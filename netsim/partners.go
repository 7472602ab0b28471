package netsim

import "github.com/meshd-project/meshd/netsim/vnet"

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
