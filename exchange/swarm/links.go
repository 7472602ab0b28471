package swarm

import "time"

// fastLinkRate is the rate, in bytes a second, from which a hop of a whole piece costs little.
const fastLinkRate = 2 * MinPieceSize * float64(time.Second/PassTime)

// linkRate returns the best rate that this node has seen between itself and a neighbour of its zone,
// in bytes a second; 0 while unknown.
func (ns *neighbourhood) linkRate() float64 {
	best := max(ns.uploads.quickest, ns.b.origin.speed().inflow.at(ns.now))
	for _, n := range ns.all {
		best = max(best, n.peer.path.rate())
	}
	return best
}

// linksAreSlow reports whether the links of the zone have not shown fastLinkRate.
func (ns *neighbourhood) linksAreSlow() bool { return ns.linkRate() < fastLinkRate }

// linksAreFull reports whether the links of the zone are the limit, and not the origin. Every idle
// uplink then costs time.
func (ns *neighbourhood) linksAreFull() bool {
	b := ns.b
	if ns.linksAreSlow() {
		return true
	}
	hasBacklog := b.lackingBytes(inZone) > pileUp*b.layout.PieceSize
	return hasBacklog || b.origin.speed().inflow.at(ns.now) > ns.linkRate()/2
}
