package whole

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

const (
	// The nodes start one after the other within startTime. The script begins calmTime after the last is
	// ready.
	startTime = 10 * time.Second
	calmTime  = 10 * time.Second
	// lingerTime is how long the goroutines of libraries may outlive their nodes.
	lingerTime = 10 * time.Minute
)

// Options are the settings of a run that are not part of the scenario.
type Options struct {
	// Progress, if set, is told when the run enters another phase. It is called on the virtual clock.
	Progress func(phase string)
}

// Run runs a scenario with whole nodes. It needs a test that is not parallel, because only a test can
// have a virtual clock. A pull that fails is part of the result. A node that fails is an error.
func Run(t *testing.T, s *spec.Scenario, opts Options) (result *Result, err error) {
	if err := Check(s); err != nil {
		return nil, err
	}
	if opts.Progress == nil {
		opts.Progress = func(string) {}
	}
	began := time.Now()
	onVirtualClock(t, func(t *testing.T, dir string) {
		r := &run{scenario: s, script: vnet.NewScript(s), opts: opts}
		result, err = r.simulate(t.Context(), dir)
	})
	if result != nil {
		result.WallS = time.Since(began).Seconds()
	}
	return result, err
}

// onVirtualClock calls f in a synctest bubble, with a directory for the nodes.
func onVirtualClock(t *testing.T, f func(t *testing.T, dir string)) {
	t.Setenv("NO_PROXY", "*") // the network in memory has no proxy
	dir, now := t.TempDir(), time.Now()
	defer emptyPools()
	synctest.Test(t, func(t *testing.T) {
		// The virtual clock begins in the year 2000, and the nodes compare it with the times of their files.
		time.Sleep(time.Until(now))
		f(t, dir)
	})
}

// emptyPools empties every sync.Pool. Libraries keep timers there, which must not be used outside
// the synctest bubble that made them.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// run is one run of a scenario.
type run struct {
	scenario *spec.Scenario
	script   *vnet.Script
	opts     Options

	wiring   *wiring
	names    nameServer
	registry *registry
	machines []*machine // as in the script
	images   []*image   // one for all, or one for each machine that pulls
	partners partners

	began         time.Time // of the script
	claimedRelays sync.Map  // see claimRelay
}

func (r *run) simulate(ctx context.Context, dir string) (*Result, error) {
	r.wiring = newWiring(r.scenario, r.script)
	defer r.cleanUp()
	wanted, err := r.makeImages()
	if err != nil {
		return nil, err
	}
	r.registry = newRegistry(r.wiring.registry.Host, r.images)
	if err := errors.Join(r.registry.listen(), r.install(dir)); err != nil {
		return nil, err
	}
	if err := r.formMesh(ctx); err != nil {
		return nil, err
	}
	pulls, err := r.followScript(ctx, wanted)
	if err != nil {
		return nil, err
	}
	result := r.resultOf(pulls)
	if err := r.stopAll(ctx); err != nil {
		return nil, err
	}
	r.addTraffic(result)
	return result, nil
}

// makeImages returns the image that each node's client wants, nil for a node without a client.
func (r *run) makeImages() (wanted []*image, err error) {
	wanted = make([]*image, len(r.script.Nodes))
	for i, n := range r.script.Nodes {
		if n.Arrives < 0 {
			continue
		}
		if len(r.images) == 0 || r.scenario.Pull.Own {
			img, err := newImage(fmt.Sprintf("v%d.%d", r.scenario.Seed, len(r.images)), layerSizes(r.scenario))
			if err != nil {
				return nil, err
			}
			r.images = append(r.images, img)
		}
		wanted[i] = r.images[len(r.images)-1]
	}
	return wanted, nil
}

// formMesh starts all nodes, and returns when the script may begin.
func (r *run) formMesh(ctx context.Context) error {
	r.opts.Progress(fmt.Sprintf("starting %d nodes", len(r.machines)))
	var starting errgroup.Group
	for _, m := range r.machines {
		starting.Go(func() error { return m.start(ctx) })
		time.Sleep(startTime / time.Duration(len(r.machines)))
	}
	if err := starting.Wait(); err != nil {
		return err
	}
	r.opts.Progress("all nodes are ready")
	time.Sleep(calmTime)
	return nil
}

// followScript runs the arrivals and the faults. It returns when all pulls have ended and the
// scenario's time to settle has passed. Later faults do not happen.
func (r *run) followScript(ctx context.Context, wanted []*image) ([]pullOutcome, error) {
	r.beginScript()
	ctx, endScript := context.WithCancel(ctx)
	defer endScript()
	var faults errgroup.Group
	for _, k := range r.script.Strikes {
		faults.Go(func() error {
			if !sleep.For(ctx, k.At) {
				return nil
			}
			return r.strike(ctx, k)
		})
	}
	var pulls sync.WaitGroup
	outcomes := make([]pullOutcome, len(r.machines))
	for i, img := range wanted {
		if img != nil {
			pulls.Go(func() { outcomes[i] = r.pull(ctx, r.machines[i], img) })
		}
	}
	pulls.Wait()
	r.opts.Progress(fmt.Sprintf("all pulls have ended after %.0f s of virtual time", time.Since(r.began).Seconds()))
	time.Sleep(time.Duration(r.scenario.Settle))
	endScript()
	return outcomes, faults.Wait()
}

// beginScript sets the limits of connections, and starts the counts.
func (r *run) beginScript() {
	r.opts.Progress("the script begins")
	r.began = time.Now()
	r.partners.begin()
	for _, m := range r.machines {
		m.station.TakeMostConnections(controlPort)
		if !m.Seed {
			m.station.Limit(controlPort, r.scenario.Host.Connections)
		}
	}
}

// pull waits for the arrival of a machine, and lets its client pull an image. If the node is restarting,
// the pull begins when it is ready.
func (r *run) pull(ctx context.Context, m *machine, img *image) pullOutcome {
	ctx, cancel := context.WithDeadline(ctx, r.began.Add(time.Duration(r.scenario.Limit)))
	defer cancel()
	sleep.For(ctx, m.Arrives)
	defer m.takeTurn()()
	defer m.client.CloseIdleConnections()

	p := &pull{client: m.client, mirror: m.config.Mirror.Addr, image: img, parallel: r.scenario.Pull.Parallel}
	began := time.Now()
	err := p.run(ctx)
	o := report.Outcome{
		Name: m.Name, Zone: m.config.Zone, Arrival: began.Sub(r.began), Judged: m.Judged, Killed: m.isKilled(), Wait: p.longestWait,
		Done: err == nil, Took: time.Since(began), First: p.firstByte.Sub(began), End: time.Since(r.began),
	}
	if err != nil {
		o.GaveUp = err.Error()
	}
	return pullOutcome{o, p.wrongBytes}
}

func (r *run) stopAll(ctx context.Context) error {
	var stopping errgroup.Group
	for _, m := range r.machines {
		stopping.Go(func() error { return m.stop(ctx) })
	}
	return stopping.Wait()
}

// cleanUp ends all goroutines of the run, as synctest demands.
func (r *run) cleanUp() {
	_ = r.stopAll(context.Background()) // nodes still run only after another error
	r.wiring.registry.CloseAll()
	time.Sleep(lingerTime)
	r.wiring.network.Close()
}
