package plan

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/netsim"
)

// Plan compares three ways to roll images out in a fleet.
type Plan struct {
	Rollout     string   `json:"rollout"` // the one that moves most bytes without meshd
	Hosts       int      `json:"hosts"`
	DayRollouts float64  `json:"rollouts_a_day"`
	Zones       []Zone   `json:"zones"`
	Without     Case     `json:"without_meshd"`
	AsItIs      Case     `json:"as_it_is"`
	Best        Case     `json:"best_seeds"`
	Advice      string   `json:"advice,omitempty"`
	Notes       []string `json:"notes,omitempty"`
}

// Zone is a site and its line to all others, with rates in bytes a second.
type Zone struct {
	Name     string      `json:"name"`
	Hosts    int         `json:"hosts"`
	In       netsim.Rate `json:"in"`
	Out      netsim.Rate `json:"out"`
	Registry bool        `json:"registry"` // it is here
}

// Case is one way to roll images out. Its lists are in the order of Plan.Zones.
type Case struct {
	Name    string  `json:"name"`
	Seeds   []int   `json:"seeds"`
	LastS   float64 `json:"last_s"` // how long the slowest host takes in Plan.Rollout
	Rollout Traffic `json:"rollout"`
	Day     Traffic `json:"day"`

	result *netsim.Result // of Plan.Rollout
}

// Traffic is bytes by where they flow. Its lists are in the order of Plan.Zones.
type Traffic struct {
	Registry int64   `json:"registry"`
	In       []int64 `json:"in"` // over the line of each zone
	Out      []int64 `json:"out"`
	// Between has a row for each sending zone and a last one for the registry, and a column for each
	// receiving zone.
	Between [][]int64 `json:"between"`
}

// Run simulates a scenario, as netsim.Scenario.Run does.
type Run func(context.Context, *netsim.Scenario, netsim.Options) (*netsim.Result, error)

// planner is a plan while it is made.
type planner struct {
	Plan
	rollouts []*netsim.Scenario
	main     int // index of Plan.Rollout
	factor   float64
	run      Run
}

// Make simulates the rollouts of one scenario file, as netsim.Expand returns them.
func Make(ctx context.Context, rollouts []*netsim.Scenario, run Run) (*Plan, error) {
	p, err := newPlanner(rollouts, run)
	if err != nil {
		return nil, err
	}
	all := placements(rollouts[0])
	if p.Without, err = p.simulate(ctx, "without meshd", "direct", make([]int, len(p.Zones))); err != nil {
		return nil, err
	}
	if p.AsItIs, err = p.simulate(ctx, "as it is", "meshd", all[0]); err != nil {
		return nil, err
	}
	p.Best = p.AsItIs
	for _, seeds := range all[1:] {
		if p.unbeatable(&p.Best) {
			break
		}
		c, err := p.simulate(ctx, "seeds: "+p.seedsText(seeds), "meshd", seeds)
		if err != nil {
			return nil, err
		}
		if c.beats(&p.Best) && c.beats(&p.AsItIs) {
			p.Best = c
		}
	}
	p.Best.Name, p.Advice = "best seeds", p.advice()
	return &p.Plan, nil
}

// Runs returns how many simulations Make runs at most.
func Runs(rollouts []*netsim.Scenario) int { return len(rollouts) * (1 + len(placements(rollouts[0]))) }

func newPlanner(rollouts []*netsim.Scenario, run Run) (*planner, error) {
	s := rollouts[0]
	if len(s.Sweep) > 0 {
		return nil, s.Refuse("sweep", "a plan is for one fleet; meshd sim run plays sweeps")
	}
	p := &planner{rollouts: rollouts, factor: shrinkFactor(rollouts), run: run}
	for _, z := range s.Zones {
		p.Zones = append(p.Zones, Zone{z.Name, z.Hosts, z.In, z.Out, z.Name == s.Origin.Zone})
	}
	for i, r := range rollouts {
		p.DayRollouts += timesADay(r)
		if pulledBytes(r) > pulledBytes(rollouts[p.main]) {
			p.main = i
		}
	}
	p.Hosts, p.Rollout = countHosts(s), s.Name
	if r := rollouts[p.main].Rollout(); r != nil {
		p.Rollout = r.Image
	}
	if p.factor > 1 {
		p.Notes = append(p.Notes, fmt.Sprintf("Scaled down to %d of %d hosts. With meshd, the whole fleet takes somewhat longer.",
			countHosts(shrink(s, p.factor)), p.Hosts))
	}
	if len(s.Faults)+len(s.Liars)+len(s.Warm) > 0 || s.Churn.Rate > 0 {
		p.Notes = append(p.Notes, "The scenario's faults, liars, warm and churn are left out.")
	}
	return p, nil
}

func timesADay(s *netsim.Scenario) float64 {
	if r := s.Rollout(); r != nil {
		return r.Times
	}
	return 1
}

// pulledBytes returns how many bytes all hosts of a run lack.
func pulledBytes(s *netsim.Scenario) (n int64) {
	for _, z := range s.Zones {
		n += int64(z.Hosts) * s.Lacks(z.Name)
	}
	return n
}

// placements returns the numbers of seeds by zone that a plan tries, each once: as they are, none,
// one beside the registry, one in each zone, and two. A zone without hosts keeps its seeds.
func placements(s *netsim.Scenario) [][]int {
	all := make([][]int, 5)
	for _, z := range s.Zones {
		counts := []int{z.Seeds, 0, 0, 1, 2}
		if z.Name == cmp.Or(s.Origin.Zone, s.Zones[0].Name) {
			counts[2] = 1
		}
		for i, n := range counts {
			if z.Hosts == 0 || z.Unreachable > 0 && n < z.Seeds { // such hosts may need them to forward
				n = z.Seeds
			}
			all[i] = append(all[i], n)
		}
	}
	var distinct [][]int
	for _, seeds := range all {
		if !slices.ContainsFunc(distinct, func(o []int) bool { return slices.Equal(o, seeds) }) {
			distinct = append(distinct, seeds)
		}
	}
	return distinct
}

const (
	settle = 10 * time.Second // after the last pull, to count what seeds fetch afterwards
	limit  = 1000 * time.Hour // without meshd, a large fleet behind a thin line takes days
)

// simulate runs all rollouts with a system and some seeds.
func (p *planner) simulate(ctx context.Context, name, system string, seeds []int) (Case, error) {
	c := Case{Name: name, Seeds: seeds, Rollout: newTraffic(len(seeds)), Day: newTraffic(len(seeds))}
	for i, whole := range p.rollouts {
		s := shrink(whole, p.factor)
		s.Name, s.Limit, s.Settle = name, netsim.Duration(limit), max(s.Settle, netsim.Duration(settle))
		s.Faults, s.Liars, s.Warm, s.Churn = nil, nil, nil, netsim.Churn{}
		weights := slices.Repeat([]float64{1}, len(seeds))
		for z := range s.Zones {
			if system == "meshd" {
				s.Zones[z].Seeds = seeds[z]
			} else if few := s.Zones[z].Hosts; few > 0 {
				weights[z] = float64(whole.Zones[z].Hosts) / float64(few)
			}
		}
		if system != "meshd" {
			narrow(s, whole)
		}
		r, err := p.run(ctx, s, netsim.Options{System: system})
		if err != nil {
			return c, err
		}
		if r.Failed > 0 {
			return c, fmt.Errorf("%s: %d hosts did not get the image", name, r.Failed)
		}
		c.Day.add(p.Zones, r, weights, timesADay(whole))
		if i == p.main {
			c.Rollout.add(p.Zones, r, weights, 1)
			c.LastS, c.result = r.LastS, r
		}
	}
	return c, nil
}

func newTraffic(zones int) Traffic {
	t := Traffic{In: make([]int64, zones), Out: make([]int64, zones)}
	for range zones + 1 {
		t.Between = append(t.Between, make([]int64, zones))
	}
	return t
}

// add adds the bytes of a run some times. Those into each zone are multiplied by its weight.
func (t *Traffic) add(zones []Zone, r *netsim.Result, weights []float64, times float64) {
	home := slices.IndexFunc(zones, func(z Zone) bool { return z.Registry })
	for row := range r.Between {
		for to, bytes := range r.Between[row] {
			n, from := int64(float64(bytes)*weights[to]*times), row
			t.Between[row][to] += n
			if row == len(zones) {
				t.Registry, from = t.Registry+n, home
			}
			if from != to {
				t.In[to] += n
				if from >= 0 {
					t.Out[from] += n
				}
			}
		}
	}
}

// crossed returns the bytes that entered any zone.
func (t *Traffic) crossed() (n int64) {
	for _, in := range t.In {
		n += in
	}
	return n
}

// A placement of seeds is better if it saves a tenth of one figure, and costs hardly any of the others.
// Smaller differences are as likely the chance of a single run.
const (
	worthwhile = 0.9
	harmless   = 1.03
)

func (c *Case) beats(o *Case) bool {
	better := false
	for _, f := range [][2]float64{
		{c.LastS, o.LastS},
		{float64(c.Day.Registry), float64(o.Day.Registry)},
		{float64(c.Day.crossed()), float64(o.Day.crossed())},
	} {
		if f[0] > harmless*f[1] {
			return false
		}
		better = better || f[0] < worthwhile*f[1]
	}
	return better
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

// advice returns one sentence about what would help, or "".
func (p *Plan) advice() string {
	now, best := &p.AsItIs, &p.Best
	if !slices.Equal(now.Seeds, best.Seeds) {
		return fmt.Sprintf("Change the seeds to %s: the last host takes %s instead of %s, and %v a day enter the sites instead of %v.",
			p.seedsText(best.Seeds), seconds(best.LastS), seconds(now.LastS), netsim.Bytes(best.Day.crossed()), netsim.Bytes(now.Day.crossed()))
	}
	if line, ok := strings.CutPrefix(now.result.Bound, "pipe "); ok && now.result.BoundS > now.LastS/2 {
		return fmt.Sprintf("The line %s sets the time, and other seeds do not help: widen it, or preheat the image.", line)
	}
	return ""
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
