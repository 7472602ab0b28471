package netsim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/spec"
)

// Nodes remember what they have measured, and most real pulls run on nodes that have pulled before.
// So a scenario may have earlier pulls (Scenario.EarlierPulls). Each is a run of its own, from
// which the next run takes over the cores and nothing else.

const (
	// earlierPause is the time from one pull to the next.
	earlierPause = time.Hour
	// quietTime is how long a run has to go on until all cores have forgotten its blobs.
	quietTime = 2 * time.Minute
)

// playEarlier runs the earlier pulls of the scenario, and gives the cores to the hosts of w.
func (w *world) playEarlier(ctx context.Context, workers int) error {
	s := w.Topo.Scenario
	for n := range s.EarlierPulls {
		earlier, err := newWorld(withoutMishaps(s))
		if err != nil {
			return err
		}
		earlier.layers.rename(n)
		earlier.SetWorkers(workers)
		earlier.takeCores(w, 0)
		if err := earlier.play(ctx, Options{}); err != nil {
			return fmt.Errorf("earlier pull %d: %w", n+1, err)
		}
		w.takeCores(earlier, time.Duration(earlier.Now)+earlierPause)
	}
	return nil
}

// withoutMishaps returns a scenario in which disks are empty and nothing goes wrong.
func withoutMishaps(s *spec.Scenario) *spec.Scenario {
	one := *s
	one.Faults, one.Liars, one.Warm, one.Churn, one.Origin.Down = nil, nil, nil, spec.Churn{}, false
	one.Layers, one.Settle = slices.Clone(s.Layers), quantity.Duration(quietTime)
	one.Limit += one.Settle
	for i := range one.Layers {
		one.Layers[i].PresentIn, one.Layers[i].Cached = nil, nil
	}
	return &one
}

// takeCores gives each host the core that the same node has in the world from. That world began
// earlier than w, by the duration before.
func (w *world) takeCores(from *world, before time.Duration) {
	for i, h := range w.hosts {
		old := from.hosts[i]
		h.core, h.known, h.age = old.core, old.known, old.age+before
	}
}
