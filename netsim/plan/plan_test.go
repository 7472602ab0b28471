package plan

import (
	"context"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/netsim"
)

func simulate(ctx context.Context, s *netsim.Scenario, opts netsim.Options) (*netsim.Result, error) {
	return s.Run(ctx, opts)
}

func parse(t *testing.T, text string) *netsim.Scenario {
	t.Helper()
	s, err := netsim.Parse("test.yaml", []byte(text))
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return s
}

func mustPlan(t *testing.T, text string) *Plan {
	t.Helper()
	p, err := Make(t.Context(), []*netsim.Scenario{parse(t, text)}, simulate)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func near[T int64 | float64 | netsim.Rate](got, want T) bool {
	return math.Abs(float64(got-want)) <= 0.05*float64(want)
}

func TestPlanCountsWhatCrossesALine(t *testing.T) {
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
	if !strings.Contains(p.Advice, "line into site") {
		t.Errorf("advice: %q", p.Advice)
	}
}

func TestPlanFindsThePlaceForASeed(t *testing.T) {
	// Only the time depends on the seeds here: one in the first zone halves it.
	run := func(_ context.Context, s *netsim.Scenario, _ netsim.Options) (*netsim.Result, error) {
		return &netsim.Result{LastS: 10 / float64(1+min(s.Zones[0].Seeds, 1))}, nil
	}
	s := parse(t, "name: x\nzones: [{name: a, hosts: 2}, {name: b, hosts: 2}]\nlayers: [{size: 1MB}]")
	p, err := Make(t.Context(), []*netsim.Scenario{s}, run)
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
