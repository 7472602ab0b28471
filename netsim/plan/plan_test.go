package plan

import (
	"context"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

func simulate(ctx context.Context, s *spec.Scenario, opts netsim.Options) (*report.Result, error) {
	return netsim.Run(ctx, s, opts)
}

func parse(t *testing.T, text string) *spec.Scenario {
	t.Helper()
	s, err := spec.Parse("test.yaml", []byte(text))
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return s
}

func mustPlan(t *testing.T, text string) *Plan {
	t.Helper()
	p, err := Make(t.Context(), []*spec.Scenario{parse(t, text)}, simulate)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func near[T int64 | float64 | quantity.Rate](got, want T) bool {
	return math.Abs(float64(got-want)) <= 0.05*float64(want)
}

func TestPlanCountsWhatCrossesALink(t *testing.T) {
	p := mustPlan(t, `name: x
zones: [{name: hq, hosts: 1, seeds: 1}, {name: site, hosts: 3, in: 100Mbit/s}, {name: idle, hosts: 2}]
layers: [{name: base, size: 8MB, present_in: [hq, site]}, {name: app, size: 20MB}]
images: [{name: app, layers: [base, app]}]
rollouts: [{image: app, zones: [hq, site], times: 10}]
`)
	if w := p.Without; w.Rollout.Registry != 80e6 || !slices.Equal(w.Rollout.In, []int64{0, 60e6, 0}) || w.Day.Out[0] != 600e6 {
		t.Errorf("without meshd: %+v", w)
	}
	if now := p.AsItIs; !near(now.Rollout.In[1], 20e6) || now.Rollout.In[2] != 0 || !near(now.Day.In[1], 200e6) {
		t.Errorf("as it is: %+v", now)
	}
	if !strings.Contains(p.Advice, "link into site") {
		t.Errorf("advice: %q", p.Advice)
	}
}

func TestPlanFindsThePlaceForASeed(t *testing.T) {
	// Only the time depends on the seeds here: one in the first zone halves it.
	run := func(_ context.Context, s *spec.Scenario, _ netsim.Options) (*report.Result, error) {
		return &report.Result{LastS: 10 / float64(1+min(s.Zones[0].Seeds, 1))}, nil
	}
	s := parse(t, "name: x\nzones: [{name: a, hosts: 2}, {name: b, hosts: 2}]\nlayers: [{size: 1MB}]")
	p, err := Make(t.Context(), []*spec.Scenario{s}, run)
	if err != nil || !slices.Equal(p.Best.Seeds, []int{1, 0}) || !strings.Contains(p.Advice, "1 in a") {
		t.Errorf("plan %+v, error %v", p, err)
	}
}

func TestScaledPlanHasTheFiguresOfTheWholeFleet(t *testing.T) {
	p := mustPlan(t, `name: x
zones: [{name: a, hosts: 900}, {name: b, hosts: 100, in: 1MB/s}]
layers: [{size: 1MB}]
`)
	if w := p.Without; !near(w.Rollout.Registry, 1000e6) || !near(w.Rollout.In[1], 100e6) || !near(w.LastS, 100) {
		t.Errorf("without meshd: %+v", w)
	}
	if len(p.Notes) != 1 || !strings.Contains(p.Notes[0], "100 of 1000 hosts") {
		t.Errorf("notes: %q", p.Notes)
	}
}

func TestScaledPlanHasTheBytesOfTheWholeFleet(t *testing.T) {
	const homes = "{name: homes, hosts: 40, host: {up: 100Mbit/s, down: 100Mbit/s}, in: 400Mbit/s, "
	for name, zones := range map[string]string{
		"behind NAT":             "{name: hq, hosts: 1, seeds: 1}, " + homes + "unreachable: 100%}",
		"behind NAT with a seed": "{name: hq, hosts: 1, seeds: 1}, " + homes + "unreachable: 100%, seeds: 1}",
		"seeds among the hosts":  "{name: hq, hosts: 1, seeds: 1}, " + homes + "seeds_among_hosts: 2}",
		"open":                   "{name: hq, hosts: 1, seeds: 1}, " + homes + "}",
	} {
		t.Run(name, func(t *testing.T) {
			s := parse(t, "name: x\nlayers: [{size: 4MB}]\nzones: ["+zones+"]")
			var cases [2]Case
			for i, factor := range []float64{1, 4} {
				p, err := newPlanner([]*spec.Scenario{s}, simulate)
				if err != nil {
					t.Fatal(err)
				}
				p.factor = factor
				if cases[i], err = p.simulate(t.Context(), name, "meshd", placements(s)[0]); err != nil {
					t.Fatal(err)
				}
			}
			whole, scaled := cases[0], cases[1]
			t.Logf("whole %.2f s %v, scaled %.2f s %v", whole.LastS, whole.Rollout.Between, scaled.LastS, scaled.Rollout.Between)
			if r := float64(scaled.Rollout.In[1]) / float64(whole.Rollout.In[1]); r < 0.9 || r > 1.1 {
				t.Errorf("%.2f of the bytes into the zone", r)
			}
			if r := scaled.LastS / whole.LastS; r < 0.5 || r > 2 {
				t.Errorf("%.2f of the time", r)
			}
		})
	}
}

func TestOneCachedCopyServesALargeFleet(t *testing.T) {
	p := mustPlan(t, `name: x
zones: [{name: a, hosts: 500}, {name: b, hosts: 500}]
layers: [{size: 1MB, cached: [{zone: b, hosts: 1}]}]
`)
	if now := p.AsItIs; now.Rollout.Registry != 0 || now.Rollout.In[1] != 0 || !near(now.Day.Registry, 1e6) || !near(p.Without.Rollout.Registry, 1000e6) {
		t.Errorf("as it is: %+v, without meshd: %+v", now, p.Without)
	}
}

func TestNoAdviceRestsOnAnAssumption(t *testing.T) {
	const guess = "{rate: 8Mbit/s, seen: 8Mbit/s}"
	for _, tc := range []struct{ name, zones, origin, advice string }{
		{"known link", "{name: a, seeds: 1}, {name: b, hosts: 2, in: 8Mbit/s}", "{}", "link into b"},
		{"assumed link", "{name: a, seeds: 1}, {name: b, hosts: 2, in: 8Mbit/s, assumed: {in: " + guess + "}}", "{}", ""},
		{"corrected link", "{name: a, seeds: 1}, {name: b, hosts: 2, in: 9Mbit/s, assumed: {in: " + guess + "}}", "{}", "link into b"},
		{"seed far from the registry", "{name: a, hosts: 2}, {name: b, hosts: 1, seeds: 1}, {name: c, hosts: 1}", "{zone: a}", "Change the seeds"},
		{"seed far from an assumed registry", "{name: a, hosts: 2}, {name: b, hosts: 1, seeds: 1}, {name: c, hosts: 1}", "{zone: a, assumed: {zone: a}}", ""},
		{"hosts behind NAT, wherever the registry is", "{name: a, seeds: 1}, {name: b, hosts: 8, unreachable: 100%, in: 80Mbit/s}", "{assumed: {zone: a}}", "Change the seeds"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p := mustPlan(t, "name: x\nlayers: [{size: 20MB}]\nzones: ["+tc.zones+"]\norigin: "+tc.origin)
			if !strings.Contains(p.Advice, tc.advice) || tc.advice == "" && p.Advice != "" {
				t.Errorf("advice %q, want %q", p.Advice, tc.advice)
			}
		})
	}
}

func TestLimitsOfNodesSlowOnlyTheMesh(t *testing.T) {
	for _, limit := range []string{"download", "origin"} {
		p := mustPlan(t, "name: x\nlayers: [{size: 10MB}]\nzones: [{name: a, hosts: 1, limits: {"+limit+": 1MB/s}}]")
		if !near(p.AsItIs.LastS, 10) || p.Without.LastS > 1 {
			t.Errorf("%s limit: %.1f s with meshd, %.1f s without", limit, p.AsItIs.LastS, p.Without.LastS)
		}
	}
}
