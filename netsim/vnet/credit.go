package vnet

import (
	"math"
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// In a zone with a limit, each node has one more link, which all bytes from outside the zone cross. The
// link has no capacity of its own, and is blocked while the node has no credit. It stands for
// pace.Budget.

// credit is what a node may still take from outside its zone.
type credit struct {
	node       int32
	left, used float64
	rate       float64    // of all flows over the link
	at         swarm.Time // when left and used were counted
	until      swarm.Time // when it lapses
	open       bool       // the link is not blocked
	asked      bool       // the agent has got EventCreditUsed, and owes AllowBytes
}

// end returns when an open credit is used up or lapses.
func (c *credit) end() swarm.Time {
	if c.rate*c.until.Sub(c.at).Seconds() <= c.left {
		return c.until
	}
	return c.at.Add(time.Duration(math.Ceil(c.left / c.rate * 1e9)))
}

// creditLink returns the index of the link that stands for a node's credit.
func (net *Network) creditLink(node int32) int32 {
	return net.originLimit(0) - int32(len(net.topo.Nodes)) + node
}

func (net *Network) isCreditLink(l int32) bool {
	return l >= net.creditLink(0) && l < net.originLimit(0)
}

// ZoneLimit returns the limit of the zone of dst if it applies to bytes from src, and else +Inf.
func (t *Topology) ZoneLimit(src, dst int32) float64 {
	from, to := t.OriginZone, t.ZoneOf[dst]
	if src != OriginNode {
		from = t.ZoneOf[src]
	}
	if limit := t.Scenario.Zones[to].Limit; from != to && limit > 0 {
		return float64(limit)
	}
	return math.Inf(1)
}

// blockCredits blocks the links of all nodes, since none has credit at the start.
func (net *Network) blockCredits() {
	net.credits = make([]credit, len(net.topo.Nodes))
	for i := range int32(len(net.credits)) {
		net.credits[i].node = i
		net.BlockLink(net.creditLink(i), 1)
	}
}

// askForCredit tells a node's agent if a flow waits for credit.
func (net *Network) askForCredit(node int32) {
	c := &net.credits[node]
	if !c.open && !c.asked && len(net.solver.links[net.creditLink(node)].flows) > 0 {
		c.asked = true
		net.emit(Event{At: net.now, Node: node, Kind: EventCreditUsed, Xfer: uint64(c.used)})
	}
}

// openCredit lets n bytes through a node's link, for the time d.
func (net *Network) openCredit(node int32, n int64, d time.Duration) {
	net.credits[node] = credit{node: node, left: float64(n), at: net.now, until: net.now.Add(d), open: true}
	net.openCredits = append(net.openCredits, &net.credits[node])
	net.BlockLink(net.creditLink(node), -1)
}

// countCredits takes the bytes so far off the open credits, and notes the present rates of their flows.
func (net *Network) countCredits() {
	for _, c := range net.openCredits {
		moved := min(c.rate*net.now.Sub(c.at).Seconds(), c.left)
		c.left -= moved
		c.used += moved
		c.at = net.now
		c.rate = 0
		for _, f := range net.solver.links[net.creditLink(c.node)].flows {
			c.rate += net.progress[f.flow].rate
		}
	}
}

// firstCredit returns the open credit that ends first, and when. The time is Never if none is open.
func (net *Network) firstCredit() (first *credit, at swarm.Time) {
	at = Never
	for _, c := range net.openCredits {
		if end := c.end(); end < at {
			first, at = c, end
		}
	}
	return first, at
}

// closeCredit blocks the link of a credit that has ended.
func (net *Network) closeCredit(c *credit) {
	net.countCredits()
	c.open = false
	net.openCredits = slices.DeleteFunc(net.openCredits, func(o *credit) bool { return o == c })
	net.BlockLink(net.creditLink(c.node), 1)
	net.askForCredit(c.node)
}
