package plan

import (
	"math"
	"slices"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/spec"
)

// Limits of the fleet that a plan simulates, so that it takes less than a minute. Very large
// images, very thin links and very many zones take longer.
const (
	minHosts  = 12
	maxHosts  = 100
	maxPieces = 30_000 // on all hosts, in all rollouts together
)

// shrinkFactor returns by how much the number of hosts has to be divided; 1 if the fleet is small
// enough.
func shrinkFactor(rollouts []*spec.Scenario) float64 {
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

func countHosts(s *spec.Scenario) int {
	n := 0
	for _, z := range s.Zones {
		n += z.Hosts
	}
	return n
}

// shrink returns a copy of a scenario with fewer hosts. A zone that has several keeps two.
func shrink(s *spec.Scenario, factor float64) *spec.Scenario {
	small := *s
	small.Zones, small.Layers = slices.Clone(s.Zones), slices.Clone(s.Layers)
	for i := range small.Zones {
		z, whole := &small.Zones[i], &s.Zones[i]
		z.Hosts = max(int(math.Round(float64(z.Hosts)/factor)), min(z.Hosts, 2))
		if z.Hosts < whole.Hosts {
			// One of the few hosts stands for many, but a seed stands only for itself.
			z.SeedsAmongHosts = min(z.SeedsAmongHosts, z.Hosts)
			z.SeparateSeeds()
			z.Unreachable = quantity.Share(keep(whole.UnreachableHosts(), whole.OrdinaryHosts(), z.Hosts)) / quantity.Share(z.Hosts)
		}
	}
	for i := range small.Layers {
		l := &small.Layers[i]
		l.Cached = slices.Clone(l.Cached)
		for k, c := range l.Cached {
			z := slices.IndexFunc(s.Zones, func(z spec.Zone) bool { return z.Name == c.Zone })
			l.Cached[k].Hosts = keep(c.Hosts, s.Zones[z].Hosts, small.Zones[z].Hosts)
		}
	}
	return &small
}

// keep scales n of all hosts down to a zone of few hosts. A number between none and all stays
// between them, because a single host with a layer, or a single host that can be dialled, changes
// what enters a zone.
func keep(n, all, few int) int {
	if n == 0 || n >= all {
		return min(n, few)
	}
	return min(max(int(math.Round(float64(n*few)/float64(all))), 1), few-1)
}

// allBehindNAT reports whether no host of a zone can be dialled. Such hosts cannot send to each other,
// so each copy loads a seed of the zone or the zone's link.
func allBehindNAT(z *spec.Zone) bool { return z.Hosts > 0 && z.UnreachableHosts() >= z.Hosts }

// narrowForNAT slows down the links that serve each host behind NAT separately, in proportion to
// how many such hosts a shrunk scenario has lost. The times with meshd are then those of the whole
// fleet.
func narrowForNAT(small, whole *spec.Scenario) {
	var few, all quantity.Rate // copies that go to zones from outside
	for i := range small.Zones {
		z, hosts := &small.Zones[i], quantity.Rate(whole.Zones[i].Hosts)
		switch kept := quantity.Rate(z.Hosts) / max(hosts, 1); {
		case !allBehindNAT(z):
			few, all = few+1, all+1
		case z.Seeds > 0:
			few, all = few+1, all+1
			slowDown(&z.SeedHost, &z.SeedLimits, kept)
		default:
			few, all = few+quantity.Rate(z.Hosts), all+hosts
			z.In, z.Out = z.In*kept, z.Out*kept
			z.Limit *= kept
		}
	}
	for i := range small.Zones {
		if z := &small.Zones[i]; few < all && !z.Closed() {
			z.Out *= few / all
			slowDown(&z.SeedHost, &z.SeedLimits, few/all)
			// Zones that have lost hosts have lost a part of their uplinks already.
			slowDown(&z.Host, &z.Limits, min(few/all*quantity.Rate(whole.Zones[i].Hosts)/quantity.Rate(max(z.Hosts, 1)), 1))
		}
	}
}

// slowDown scales the rate at which a node sends.
func slowDown(link *spec.Link, limits *spec.Limits, by quantity.Rate) {
	if by > 0 {
		link.Up, limits.Upload = link.Up*by, limits.Upload*by
	}
}

// enlarge returns the bytes between zones in the whole fleet, given those of a shrunk one. It adds
// the bytes for the hosts that were left out.
func enlarge(between [][]int64, small, whole *spec.Scenario, mesh bool) [][]int64 {
	out := newTraffic(len(small.Zones)).Between
	for from := range between {
		copy(out[from], between[from])
	}
	registry := len(small.Zones)
	for i := range small.Zones {
		z := &small.Zones[i]
		more := hostsLack(whole, &whole.Zones[i]) - hostsLack(small, z)
		switch {
		case z.Hosts == whole.Zones[i].Hosts:
		case !mesh:
			out[registry][i] += more
		case allBehindNAT(z):
			addCopies(out, i, more, lastHostLacks(small, z))
		default:
			out[i][i] = max(out[i][i]+more, 0)
		}
	}
	for i := range small.Zones { // what hosts behind NAT send each other leaves their zone and comes back
		if z := &small.Zones[i]; mesh && z.Closed() {
			for to := range out[i] {
				out[i][to] += max(out[i][to]-small.Lacks(z.Name), 0) * int64(whole.Zones[i].Hosts-z.Hosts) / int64(max(z.Hosts, 1))
			}
		}
	}
	return out
}

// addCopies adds bytes that enter a zone. They come from the same sources as the bytes that the
// zone got beyond its first copy. The first copy is left out because it has to come from outside in
// a fleet of any size.
func addCopies(between [][]int64, zone int, bytes, firstCopy int64) {
	shares := make([]int64, len(between))
	var sum int64
	for from := range slices.Backward(between) { // the registry is last
		shares[from] = between[from][zone]
		if from != zone {
			first := min(shares[from], firstCopy)
			shares[from], firstCopy = shares[from]-first, firstCopy-first
		}
		sum += shares[from]
	}
	for from, share := range shares {
		between[from][zone] += int64(float64(bytes) * float64(share) / float64(max(sum, 1)))
	}
}

// narrow slows down the shared links of a shrunk scenario, in proportion to the hosts that it has
// lost. Without meshd each host moves its own bytes over these links, so the times are then those
// of the whole fleet.
func narrow(small, whole *spec.Scenario) {
	kept := func(zone string) quantity.Rate {
		var few, all int
		for i, z := range whole.Zones {
			if zone == "" || z.Name == zone {
				few, all = few+small.Zones[i].Hosts, all+z.Hosts
			}
		}
		return quantity.Rate(max(few, 1)) / quantity.Rate(max(all, 1))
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
