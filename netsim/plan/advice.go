package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/netsim/spec"
)

// A placement of seeds is better if it saves a tenth of one figure, and makes the others hardly
// worse. Smaller differences may just be the chance of a single run.
const (
	worthwhile = 0.9
	harmless   = 1.03
)

// beats reports whether c is better than o, whatever the real values of the assumed ones are.
func (p *planner) beats(c, o *Case) bool {
	if c.LastS > harmless*o.LastS || float64(c.Day.Registry) > harmless*float64(o.Day.Registry) {
		return false
	}
	crossesLess := true
	for _, home := range p.possibleHomes() {
		mine, other := float64(c.Day.crossedIfRegistryIn(home)), float64(o.Day.crossedIfRegistryIn(home))
		if mine > harmless*other {
			return false
		}
		crossesLess = crossesLess && mine < worthwhile*other
	}
	faster := p.timesKnown(c, o) && c.LastS < worthwhile*o.LastS
	return faster || crossesLess || float64(c.Day.Registry) < worthwhile*float64(o.Day.Registry)
}

// timesKnown reports whether the times of two placements can be compared. Different seeds read from
// the registry over different links, so the comparison needs the registry's real zone.
func (p *planner) timesKnown(a, b *Case) bool {
	return !a.TimeAssumed && !b.TimeAssumed && !registryGuessed(p.rollouts[0])
}

// possibleHomes returns the zones in which the registry may be. -1 is outside all zones.
func (p *planner) possibleHomes() []int {
	if !registryGuessed(p.rollouts[0]) {
		return []int{slices.IndexFunc(p.Zones, func(z Zone) bool { return z.Registry })}
	}
	all := []int{-1}
	for i := range p.Zones {
		all = append(all, i)
	}
	return all
}

// crossedIfRegistryIn returns the bytes that enter any zone if the registry is in the zone home.
func (t *Traffic) crossedIfRegistryIn(home int) (n int64) {
	for from, row := range t.Between {
		if from == len(row) {
			from = home
		}
		for to, bytes := range row {
			if from != to {
				n += bytes
			}
		}
	}
	return n
}

// unbeatable reports whether a case is so near to the least possible time and bytes that other seeds
// need not be tried.
func (p *planner) unbeatable(c *Case) bool {
	var registry, crossed float64 // the least in a day
	for _, s := range p.rollouts {
		for _, l := range s.Layers {
			if len(l.PresentIn) == 0 {
				registry += timesADay(s) * float64(l.Size) * float64(l.Count)
			}
		}
		for _, z := range p.Zones {
			if z.Hosts > 0 && !z.Registry {
				crossed += timesADay(s) * float64(s.Lacks(z.Name))
			}
		}
	}
	fast := c.result.Bound != "swarm" && worthwhile*c.LastS <= c.result.BoundS // seeds add to the swarm
	return fast && worthwhile*float64(c.Day.Registry) <= registry && worthwhile*float64(c.Day.crossed()) <= crossed
}

// seedAdvice returns a sentence about better seeds, or "". It names no time that is assumed.
func (p *planner) seedAdvice() string {
	now, best := &p.AsItIs, &p.Best
	if slices.Equal(now.Seeds, best.Seeds) {
		return ""
	}
	var gains []string
	if p.timesKnown(now, best) {
		gains = append(gains, fmt.Sprintf("the last host takes %s instead of %s", seconds(best.LastS), seconds(now.LastS)))
	}
	if float64(best.Day.Registry) < worthwhile*float64(now.Day.Registry) {
		gains = append(gains, fmt.Sprintf("the registry sends %s a day instead of %s", size(best.Day.Registry), size(now.Day.Registry)))
	}
	gains = append(gains, fmt.Sprintf("%s a day enter the sites instead of %s", size(best.Day.crossed()), size(now.Day.crossed())))
	return fmt.Sprintf("Change the seeds to %s: %s.", p.seedsText(best.Seeds), strings.Join(gains, "; "))
}

// linkAdvice returns a sentence about a link of known speed that sets the time, or "".
func (p *planner) linkAdvice() string {
	now, s := &p.AsItIs, p.rollouts[p.main]
	link, ok := strings.CutPrefix(now.result.Bound, "pipe ")
	if !ok || now.TimeAssumed || now.result.BoundS <= now.LastS/2 || slices.ContainsFunc(s.Zones, func(z spec.Zone) bool {
		return link == "into "+z.Name && isGuess(z.In, z.Assumed.In) || link == "out of "+z.Name && isGuess(z.Out, z.Assumed.Out)
	}) {
		return ""
	}
	if registryGuessed(s) {
		return fmt.Sprintf("The link %s sets the time: widen it, or preheat the image.", link)
	}
	return fmt.Sprintf("The link %s sets the time, and other seeds do not help: widen it, or preheat the image.", link)
}

// seedsText returns a placement of seeds in words.
func (p *Plan) seedsText(seeds []int) string {
	var parts []string
	for i, n := range seeds {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d in %s", n, p.Zones[i].Name))
		}
	}
	if len(seeds) > 1 && seeds[0] > 0 && slices.Min(seeds) == slices.Max(seeds) {
		return fmt.Sprintf("%d in each zone", seeds[0])
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}
