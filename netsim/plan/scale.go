package plan

import (
	"math"
	"slices"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim"
)

// Limits of the fleet that a plan simulates, so that it takes less than a minute. Very large
// images and very thin lines take longer.
const (
	minHosts  = 12
	maxHosts  = 100
	maxPieces = 30_000 // on all hosts, in all rollouts together
)

// shrinkFactor returns by how much the number of hosts has to be divided; 1 if the fleet is small
// enough. With meshd that number changes neither the bytes between zones nor much of the time.
func shrinkFactor(rollouts []*netsim.Scenario) float64 {
	hosts, pieces := countHosts(rollouts[0]), 1
	for _, s := range rollouts {
		for _, l := range s.Layers {
			if len(l.PresentIn) < len(s.Zones) {
				pieces += l.Count * swarm.LayoutOf(int64(l.Size)).Pieces()
			}
		}
	}
	return float64(hosts) / float64(min(hosts, maxHosts, max(maxPieces/pieces, minHosts)))
}

func countHosts(s *netsim.Scenario) int {
	n := 0
	for _, z := range s.Zones {
		n += z.Hosts
	}
	return n
}

// shrink returns a copy of a scenario with fewer hosts. A zone that has several keeps two.
func shrink(s *netsim.Scenario, factor float64) *netsim.Scenario {
	small := *s
	small.Zones = slices.Clone(s.Zones)
	for i := range small.Zones {
		z := &small.Zones[i]
		z.Hosts = max(int(math.Round(float64(z.Hosts)/factor)), min(z.Hosts, 2))
	}
	return &small
}

// narrow slows the shared links of a shrunk scenario down as far as it has lost hosts. Without meshd
// each host moves its own bytes over these links, so the times are then those of the whole fleet.
func narrow(small, whole *netsim.Scenario) {
	kept := func(zone string) netsim.Rate {
		var few, all int
		for i, z := range whole.Zones {
			if zone == "" || z.Name == zone {
				few, all = few+small.Zones[i].Hosts, all+z.Hosts
			}
		}
		return netsim.Rate(max(few, 1)) / netsim.Rate(max(all, 1))
	}
	small.Origin.Egress *= kept("")
	for i := range small.Zones {
		z := &small.Zones[i]
		z.In, z.Out = z.In*kept(z.Name), z.Out*kept("")
	}
	small.WAN.Pairs = slices.Clone(small.WAN.Pairs)
	for i := range small.WAN.Pairs {
		p := &small.WAN.Pairs[i]
		if p.A == small.Origin.Zone {
			p.Rate *= kept(p.B)
		} else {
			p.Rate *= kept(p.A)
		}
	}
}
