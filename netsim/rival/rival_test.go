package rival

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

func parse(t *testing.T, text string) *spec.Scenario {
	t.Helper()
	s, err := spec.Parse("test.yaml", []byte("name: test\n"+text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func run(t *testing.T, s *spec.Scenario, system string) *report.Result {
	t.Helper()
	r, err := Run(context.Background(), s, system, 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// The simulated random swarm takes as long as Kraken did in measurements, give or take a quarter.
func TestRandomSwarmIsLikeKraken(t *testing.T) {
	runs, err := spec.Expand("../scenarios/kraken-4.yaml")
	if err != nil {
		t.Fatal(err)
	}
	// Seconds that Kraken's slowest agent took for 256 MiB at 200 Mbit/s (middles of the measured
	// ranges). The keys are the number of hosts, Baseline.Warm and Baseline.Tie.
	measured := map[string]float64{
		"1 true same": 12.7, "4 true same": 38, "4 true random": 23.5, "4 false same": 55.5, "4 false random": 38,
		"8 true same": 68.5, "8 true random": 31.5,
	}
	for _, s := range runs {
		key := strings.NewReplacer("kraken-4 ", "", "zones[0].hosts=", "", "baseline.warm=", "", "baseline.tie=", "").Replace(s.Name)
		want, ok := measured[key]
		if !ok {
			continue
		}
		if r := run(t, s, "random-swarm"); math.Abs(r.LastS-want) > want/4 {
			t.Errorf("%s: %.1f s, measured %.1f s", key, r.LastS, want)
		}
	}
}

func TestDirectAndCacheMeetTheirFormulas(t *testing.T) {
	const text = "zones: [{name: a, hosts: 20, seeds: 2}]\nlayers: [{size: 1.28GB}]\n"
	for system, copies := range map[string]float64{"direct": 20, "cdn": 2} {
		r := run(t, parse(t, text), system)
		if want := 20 * 1.28e9 / 500e6; math.Abs(r.LastS-want) > 0.02*want || r.OriginCopies != copies {
			t.Errorf("%s: last %v s, want %v s; origin copies %v, want %v", system, r.LastS, want, r.OriginCopies, copies)
		}
	}
}

func TestDirectPaysForDistanceAndSlowLinks(t *testing.T) {
	const (
		one = "zones: [{name: a, hosts: 1}]\n"
		far = "zones: [{name: a, seeds: 1}, {name: b, hosts: 1}]\nwan: {rtt: 99ms}\norigin: {rtt: 1ms}\n"
	)
	for _, tc := range []struct {
		name, text string
		secs       float64
	}{
		// Connection and token take three round trips, and each request one.
		{"one layer after the other", far + "layers: [{size: 10, count: 6}]\npull: {parallel: 1}", 0.9},
		{"three layers at a time", far + "layers: [{size: 10, count: 6}]", 0.5},
		{"a window in each round trip", far + "layers: [{size: 100MB}]\nnetwork: {window: 1MB, initial_window: 1MB}", 10.4},
		{"a fault ends", one + "layers: [{size: 2.5GB}]\nfaults: [{at: 1s, slow: 100%, factor: 0.5, for: 4s}]\norigin: {rtt: 5ms}", 12.1},
		{"a piece takes minutes", one + "layers: [{size: 4MB}]\norigin: {egress: 20kB/s}", 200},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if r := run(t, parse(t, tc.text), "direct"); math.Abs(r.LastS-tc.secs) > 0.02*tc.secs {
				t.Errorf("last host after %.3f s, want %.3f s", r.LastS, tc.secs)
			}
		})
	}
}

func TestTreeFinishes(t *testing.T) {
	r := run(t, parse(t, "zones: [{name: a, hosts: 20, seeds: 2}]\nlayers: [{size: 256MB}]\n"), "tree")
	if r.Completed != 20 || r.OriginCopies != 2 {
		t.Errorf("%d completed, origin copies %v", r.Completed, r.OriginCopies)
	}
}

func TestRivalsRefuseUnsupportedScenarios(t *testing.T) {
	for field, text := range map[string]string{
		"liars": "zones: [{name: a, hosts: 4, seeds: 1}]\nliars: [{share: 50%, how: stall}]\n",
		"zones": "zones: [{name: a, hosts: 4}]\n", // no seed
	} {
		var e *spec.Error
		if _, err := Run(context.Background(), parse(t, "layers: [{size: 1MB}]\n"+text), "tree", 0, nil); !errors.As(err, &e) || e.Field != field {
			t.Errorf("error = %v, want one about %s", err, field)
		}
	}
}
