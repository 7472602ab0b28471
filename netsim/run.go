package netsim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/rival"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// Systems are the names of meshd and of the rival systems that a scenario can be run with for
// comparison.
//
//	direct         every host pulls from the registry
//	cdn            seeds cache what they read; a host pulls from one seed
//	random-swarm   BitTorrent with a tracker, as in Kraken
//	tree           a scheduler assigns parents, as in Dragonfly
//
// All rivals but direct pull the image as one blob. Of the features of a scenario, they support
// only arrivals, classes, warm origins, kills and slow links.
var Systems = []string{"meshd", "direct", "cdn", "random-swarm", "tree"}

// Options are the settings of a run that are not part of the scenario.
type Options struct {
	// Seed replaces the seed of the scenario, unless it is 0.
	Seed uint64
	// System is one of Systems. Default "meshd".
	System string
	// Workers is the number of goroutines; 0 is one per processor. The result does not depend on
	// it.
	Workers int
	// Progress, if set, is called from time to time.
	Progress func(report.Progress)
	// Record gets the events and actions of the cores as JSON lines, described in
	// scenarios/README.md. RecordNodes names the nodes to record; empty is all. Both are for meshd
	// only.
	Record      io.Writer
	RecordNodes []string
}

// Run simulates a scenario. It fails when ctx ends, with a *report.StalledError if the run stopped
// before all pulls had ended, or with an *InvariantError if a node broke a rule. It returns the
// result so far together with the error.
func Run(ctx context.Context, s *spec.Scenario, opts Options) (*report.Result, error) {
	if err := checkSimulated(s); err != nil {
		return nil, err
	}
	began := time.Now()
	one := *s
	if opts.Seed != 0 {
		one.Seed = opts.Seed
	}
	if one.Pull.Manifest {
		one.Layers = withManifest(one.Layers)
	}
	var r *report.Result
	var err error
	switch system := opts.System; {
	case system == "" || system == "meshd":
		r, err = runMesh(ctx, &one, opts)
	case slices.Contains(Systems, system):
		r, err = rival.Run(ctx, &one, system, opts.Workers, opts.Progress)
	default:
		err = fmt.Errorf("there is no system %q: %v", system, Systems)
	}
	if r == nil {
		return nil, err
	}
	r.Caption = one.Caption()
	r.WallS = time.Since(began).Seconds()
	var stalled *report.StalledError
	if errors.As(err, &stalled) {
		r.Verdict = stalled
	}
	return r, err
}

// checkSimulated refuses the fields that only whole nodes can run.
func checkSimulated(s *spec.Scenario) error {
	const hint = "it needs whole nodes (make sim-whole)"
	if s.Pull.Own {
		return s.FieldError("pull.own", "the simulator has one image: %s", hint)
	}
	for i, f := range s.Faults {
		if f.Restart > 0 {
			return s.FieldError(fmt.Sprintf("faults[%d].restart", i), "simulated nodes do not start again: %s", hint)
		}
	}
	return nil
}

// runMesh simulates a scenario with meshd, not with a rival system.
func runMesh(ctx context.Context, s *spec.Scenario, opts Options) (*report.Result, error) {
	w, err := newWorld(s)
	if err != nil {
		return nil, err
	}
	if err := w.playEarlier(ctx, opts.Workers); err != nil {
		return nil, err
	}
	w.SetWorkers(opts.Workers)
	if opts.Record != nil {
		if err := w.record(opts.Record, opts.RecordNodes); err != nil {
			return nil, err
		}
	}
	bound := w.bound()
	err = errors.Join(w.play(ctx, opts), w.recorder.close())
	r := w.result()
	report.SetBound(r, bound)
	return r, err
}

// play runs the simulation until all pulls have ended. If the run stops before that, the error
// says why.
func (w *world) play(ctx context.Context, opts Options) error {
	watch := watcher{w: w, progress: opts.Progress}
	err := w.Run(ctx, swarm.Time(w.Topo.Scenario.Limit), func() (bool, error) {
		if ctx.Err() != nil { // check often: a window of thousands of nodes takes a while
			return false, context.Cause(ctx)
		}
		return watch.check()
	})
	var stalled *report.StalledError
	switch {
	case errors.Is(err, vnet.ErrNothingLeft):
		return w.stalled("no event is left")
	case errors.As(err, &stalled):
		return w.stalled(stalled.Why)
	}
	return err
}
