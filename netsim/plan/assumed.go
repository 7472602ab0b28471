package plan

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/spec"
)

// load is the bytes that a rollout moves over a link.
type load struct {
	bytes int64
	rate  quantity.Rate // 0: no limit
	guess spec.Guess
}

// isGuess reports whether a rate still has the value that was assumed for it.
func isGuess(r quantity.Rate, g spec.Guess) bool { return g.Rate > 0 && r == g.Rate }

// registryGuessed reports whether the zone of the registry is assumed, and could be another one.
func registryGuessed(s *spec.Scenario) bool {
	return len(s.Zones) > 1 && s.Origin.Zone != "" && s.Origin.Zone == s.Origin.Assumed.Zone
}

// timeAssumed reports whether the time of a case rests on an assumed rate. It does not if a known
// link alone needs most of that time, and the assumed links have been seen to keep up with it.
func timeAssumed(s *spec.Scenario, c *Case, mesh bool) bool {
	if !mesh && registryGuessed(s) { // it is then unknown which links the copies cross
		return true
	}
	var known, guessed float64 // seconds that the slowest link of each kind needs
	for _, l := range loads(s, c, mesh) {
		switch {
		case l.bytes == 0 || l.rate == 0:
		case isGuess(l.rate, l.guess):
			guessed = max(guessed, float64(l.bytes)/float64(l.guess.Seen))
		default:
			known = max(known, float64(l.bytes)/float64(l.rate))
		}
	}
	return guessed > 0 && (clearly*known < c.LastS || guessed > clearly*c.LastS)
}

// overtakesPeers reports whether hosts in a case find the registry faster than their peers, and read
// further copies from it. Each zone races its peers on its own, so a fraction of a second between
// two pulls can decide whether one zone reads the registry or both do.
func overtakesPeers(s *spec.Scenario, c *Case) bool {
	var copies int64 // that the mesh reads without races
	for _, z := range s.Zones {
		if z.Hosts > 0 && (isSet(s, "keep_in_zone") || copies == 0) {
			copies++
		}
	}
	return !isSet(s, "wait_for_peers") && worthwhile*float64(c.Rollout.Registry) > float64(copies*c.result.Bytes)
}

// isSet reports whether a scenario switches a setting of the policy on.
func isSet(s *spec.Scenario, name string) bool {
	on, _ := strconv.ParseBool(s.Swarm[name])
	return on
}

// loads returns what the rollout of a case has to move over each link, and through each limit of meshd.
func loads(s *spec.Scenario, c *Case, mesh bool) []load {
	t := &c.Rollout
	all := []load{{t.Registry, s.Origin.Egress, s.Origin.Assumed.Egress}}
	for i, z := range s.Zones {
		lacks := s.Lacks(z.Name) * int64(min(z.Hosts, 1))
		if mesh {
			lacks = lastHostLacks(s, &z)
		}
		all = append(all, load{lacks, z.Host.Down, z.Assumed.Link})
		// The mesh uses the other directions only as far as they help.
		if z.Name == s.Origin.Zone || t.In[i] == 0 {
			all = append(all, load{t.Out[i], z.Out, z.Assumed.Out})
		}
		if z.Name != s.Origin.Zone || t.Registry == 0 {
			all = append(all, load{t.In[i], z.In, z.Assumed.In})
		}
		if !mesh {
			continue
		}
		readers := z.Limits.Origin * quantity.Rate(z.Hosts)
		if c.Seeds[i] > 0 {
			readers = cmp.Or(z.SeedLimits.Origin, z.SeedLimits.Download) * quantity.Rate(c.Seeds[i])
		}
		all = append(all, load{bytes: lacks, rate: z.Limits.Download}, load{bytes: t.Between[len(s.Zones)][i], rate: readers})
		all = append(all, load{bytes: t.In[i], rate: z.Limit})
	}
	return all
}

// lastHostLacks returns how many bytes meshd lacks on the host of a zone that has the least cached.
func lastHostLacks(s *spec.Scenario, z *spec.Zone) int64 {
	return sumLacking(s, z, func(hosts int) int { return min(hosts, 1) })
}

// hostsLack returns the bytes that meshd lacks on all hosts of a zone together.
func hostsLack(s *spec.Scenario, z *spec.Zone) int64 {
	return sumLacking(s, z, func(hosts int) int { return hosts })
}

// sumLacking adds up the sizes of the layers. times gets the number of the zone's hosts that lack a
// layer, and returns how often that layer counts.
func sumLacking(s *spec.Scenario, z *spec.Zone, times func(hosts int) int) (n int64) {
	if s.Lacks(z.Name) == 0 {
		return 0
	}
	for _, l := range s.Layers {
		if slices.Contains(l.PresentIn, z.Name) {
			continue
		}
		hosts := z.Hosts
		for _, c := range l.Cached {
			if c.Zone != z.Name {
				continue
			}
			have := c.Hosts
			if c.Seeds {
				have += z.SeedsAmongHosts
			}
			hosts = min(hosts, max(z.Hosts-have, 0))
		}
		n += int64(l.Size) * int64(l.Count) * int64(times(hosts))
	}
	return n
}
