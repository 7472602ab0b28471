package plan

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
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

// Zone is a site and its link to all others, with rates in bytes a second.
type Zone struct {
	Name     string        `json:"name"`
	Hosts    int           `json:"hosts"`
	In       quantity.Rate `json:"in"`
	Out      quantity.Rate `json:"out"`
	Registry bool          `json:"registry"` // it is here
}

// Case is one way to roll images out. Its lists are in the order of Plan.Zones.
type Case struct {
	Name  string  `json:"name"`
	Seeds []int   `json:"seeds"`
	LastS float64 `json:"last_s"` // how long the slowest host takes in Plan.Rollout
	// TimeAssumed says that LastS rests on a value that the scenario marks as assumed.
	TimeAssumed bool    `json:"time_assumed"`
	Rollout     Traffic `json:"rollout"`
	Day         Traffic `json:"day"` // for images of which meshd has cached nothing

	result *report.Result // of Plan.Rollout
}

// Traffic is bytes by where they flow. Its lists are in the order of Plan.Zones.
type Traffic struct {
	Registry int64   `json:"registry"`
	In       []int64 `json:"in"` // over the link of each zone
	Out      []int64 `json:"out"`
	// Between has a row for each sending zone and a last one for the registry, and a column for each
	// receiving zone.
	Between [][]int64 `json:"between"`
}

// Run simulates a scenario, as spec.Run does.
type Run func(context.Context, *spec.Scenario, netsim.Options) (*report.Result, error)

// planner is a plan while it is made.
type planner struct {
	Plan
	rollouts []*spec.Scenario
	main     int // index of Plan.Rollout
	factor   float64
	run      Run
}

// Make simulates the rollouts of one scenario file, as spec.Expand returns them.
func Make(ctx context.Context, rollouts []*spec.Scenario, run Run) (*Plan, error) {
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
		if p.beats(&c, &p.Best) && p.beats(&c, &p.AsItIs) {
			p.Best = c
		}
	}
	p.Best.Name, p.Advice = "best seeds", p.seedAdvice()
	if err := p.useCaches(ctx); err != nil {
		return nil, err
	}
	p.Advice = cmp.Or(p.Advice, p.linkAdvice())
	if overtakesPeers(rollouts[p.main], &p.AsItIs) {
		p.Notes = append(p.Notes, "Peers are slow, so hosts read from the registry too. Those bytes are uncertain: they depend on its speed, and on when each pull begins.")
	}
	return &p.Plan, nil
}

func isCached(s *spec.Scenario) bool {
	return slices.ContainsFunc(s.Layers, func(l spec.Layer) bool { return len(l.Cached) > 0 })
}

// useCaches runs Plan.Rollout again with the layers that meshd has cached. The figures of a day and
// the places of seeds are for future images, so they ignore the caches.
func (p *planner) useCaches(ctx context.Context) error {
	s := p.rollouts[p.main]
	if !isCached(s) {
		return nil
	}
	p.Notes = append(p.Notes, "The mesh has layers of this image already. The figures of a day and the best seeds are for new images.")
	if err := p.play(ctx, &p.AsItIs, s, "meshd"); err != nil {
		return err
	}
	if slices.Equal(p.Best.Seeds, p.AsItIs.Seeds) {
		name := p.Best.Name
		p.Best = p.AsItIs
		p.Best.Name = name
		return nil
	}
	return p.play(ctx, &p.Best, s, "meshd")
}

// Runs returns how many simulations Make runs at most.
func Runs(rollouts []*spec.Scenario) int {
	n := len(rollouts) * (1 + len(placements(rollouts[0])))
	if slices.ContainsFunc(rollouts, isCached) {
		n += 2
	}
	return n
}

func newPlanner(rollouts []*spec.Scenario, run Run) (*planner, error) {
	s := rollouts[0]
	if len(s.Sweep) > 0 {
		return nil, s.FieldError("sweep", "a plan is for one fleet; use meshd sim run for sweeps")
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
		small := shrink(s, p.factor)
		p.Notes = append(p.Notes, fmt.Sprintf("Scaled down to %d of %d hosts. With meshd, the whole fleet takes somewhat longer.",
			countHosts(small), p.Hosts))
		if slices.ContainsFunc(small.Zones, func(z spec.Zone) bool { return allBehindNAT(&z) }) {
			p.Notes = append(p.Notes, "In the whole fleet, more of the hosts behind NAT may turn to the registry. meshd sim run simulates all hosts.")
		}
	}
	if s.Origin.Zone != "" && s.Origin.Zone == s.Origin.Assumed.Zone {
		p.Notes = append(p.Notes, fmt.Sprintf("The registry is assumed to be in %s. If it is not, its bytes cross other links.", s.Origin.Zone))
	}
	if len(s.Faults)+len(s.Liars)+len(s.Warm) > 0 || s.Churn.Rate > 0 {
		p.Notes = append(p.Notes, "The scenario's faults, liars, warm and churn are left out.")
	}
	return p, nil
}

func timesADay(s *spec.Scenario) float64 {
	if r := s.Rollout(); r != nil {
		return r.Times
	}
	return 1
}

// pulledBytes returns how many bytes all hosts of a run lack.
func pulledBytes(s *spec.Scenario) (n int64) {
	for _, z := range s.Zones {
		n += int64(z.Hosts) * s.Lacks(z.Name)
	}
	return n
}

// placements returns the numbers of seeds by zone that a plan tries, each once: as they are, none,
// one beside the registry, one in each zone, and two. A zone without hosts keeps its seeds.
func placements(s *spec.Scenario) [][]int {
	all := make([][]int, 5)
	for _, z := range s.Zones {
		counts := []int{z.AllSeeds(), 0, 0, 1, 2}
		if z.Name == cmp.Or(s.Origin.Zone, s.Zones[0].Name) {
			counts[2] = 1
		}
		for i, n := range counts {
			if z.Hosts == 0 || z.Unreachable > 0 && n < z.AllSeeds() { // such hosts may need them to forward
				n = z.AllSeeds()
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

// withSeeds returns a copy of a scenario with the given number of seeds in each zone. A host that
// is no longer a seed goes on pulling, and a new seed gets a machine of its own.
func withSeeds(s *spec.Scenario, seeds []int) *spec.Scenario {
	placed := *s
	placed.Zones = slices.Clone(s.Zones)
	for i, n := range seeds {
		z := &placed.Zones[i]
		z.SeedsAmongHosts = min(z.SeedsAmongHosts, n)
		z.Seeds = n - z.SeedsAmongHosts
	}
	return &placed
}

const (
	settle = 10 * time.Second // after the last pull, to count what seeds fetch afterwards
	limit  = 1000 * time.Hour // without meshd, a large fleet behind a thin link takes days
)

// simulate runs all rollouts with a system and some seeds, and with nothing cached.
func (p *planner) simulate(ctx context.Context, name, system string, seeds []int) (Case, error) {
	var main Case
	day := newTraffic(len(seeds))
	for i, s := range p.rollouts {
		cold := *s
		cold.Layers = slices.Clone(s.Layers)
		for k := range cold.Layers {
			cold.Layers[k].Cached = nil
		}
		c := Case{Name: name, Seeds: seeds}
		if err := p.play(ctx, &c, &cold, system); err != nil {
			return c, err
		}
		day.add(p.Zones, c.Rollout.Between, timesADay(s))
		if i == p.main {
			main = c
		}
	}
	main.Day = day
	return main, nil
}

// play runs one rollout with the seeds of a case, and sets the case's figures for a rollout.
func (p *planner) play(ctx context.Context, c *Case, whole *spec.Scenario, system string) error {
	mesh := system == "meshd"
	if mesh {
		whole = withSeeds(whole, c.Seeds)
	}
	s := shrink(whole, p.factor)
	s.Name, s.Limit, s.Settle = c.Name, quantity.Duration(limit), max(s.Settle, quantity.Duration(settle))
	s.Faults, s.Liars, s.Warm, s.Churn = nil, nil, nil, spec.Churn{}
	if mesh {
		narrowForNAT(s, whole)
	} else {
		narrow(s, whole)
	}
	r, err := p.run(ctx, s, netsim.Options{System: system})
	if err != nil {
		return err
	}
	if r.Failed > 0 {
		return fmt.Errorf("%s: %d hosts did not get the image", c.Name, r.Failed)
	}
	c.LastS, c.result, c.Rollout = r.LastS, r, newTraffic(len(s.Zones))
	c.Rollout.add(p.Zones, enlarge(r.Between, s, whole, mesh), 1)
	c.TimeAssumed = timeAssumed(whole, c, mesh)
	return nil
}

func newTraffic(zones int) Traffic {
	t := Traffic{In: make([]int64, zones), Out: make([]int64, zones)}
	for range zones + 1 {
		t.Between = append(t.Between, make([]int64, zones))
	}
	return t
}

// add adds the bytes between zones, multiplied by times.
func (t *Traffic) add(zones []Zone, between [][]int64, times float64) {
	home := slices.IndexFunc(zones, func(z Zone) bool { return z.Registry })
	for row := range between {
		for to, bytes := range between[row] {
			n, from := int64(float64(bytes)*times), row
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
