package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"
	"unicode"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// Command is the command line of `meshd sim`.
type Command struct {
	Run      runCommand      `cmd:"" help:"Simulate scenarios and print the results."`
	Plan     planCommand     `cmd:"" help:"Predict a rollout in this mesh or in a scenario: without meshd, with the current seeds, and with other seeds."`
	Baseline baselineCommand `cmd:"" help:"Simulate scenarios with meshd and with rival systems, to compare them."`
	Lab      labCommand      `cmd:"" help:"Run scenarios with real nodes in network namespaces, to compare them with the simulation (Linux, root)."`
	Goals    goalsCommand    `cmd:"" help:"Simulate the ready-made scenarios that have goals, and check the goals."`
	Explore  exploreCommand  `cmd:"" help:"Simulate random fleets, and score them by registry copies, time and late zones."`
	List     listCommand     `cmd:"" help:"List the ready-made scenarios."`
	Proxy    proxyCommand    `cmd:"" hidden:"" help:"Run a caching proxy of the lab's chain."`
	Busy     busyCommand     `cmd:"" hidden:"" help:"Keep a processor busy."`
}

// engineFlags are the flags of all commands that run scenarios.
type engineFlags struct {
	Seed    uint64 `placeholder:"N" help:"Random seed of the simulation. It overrides the random seed in the scenario."`
	Workers int    `placeholder:"N" help:"Number of worker goroutines, or 0 for one per CPU. It does not affect the results."`
}

// Validate checks the flags. kong calls it before Run.
func (f *engineFlags) Validate() error {
	if f.Workers < 0 {
		return errors.New("--workers: want 0 or more")
	}
	return nil
}

// heapGrowth is the value of GOGC: by how many per cent the heap grows between two garbage
// collections. It is low because nodes live as long as the run: there is little to collect, and
// more growth would only take memory.
const heapGrowth = 40

func (f *engineFlags) options() netsim.Options {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(heapGrowth)
	}
	return netsim.Options{Seed: f.Seed, Workers: f.Workers}
}

// find reads the scenario files or ready-made scenarios with these names, and prints their warnings.
// Commands call it before the first run, so that a mistake in any scenario shows at once.
func find(std cli.Streams, names []string) ([]*spec.Scenario, error) {
	var runs []*spec.Scenario
	for _, name := range names {
		some, err := netsim.Find(name)
		var bad *spec.Error
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil, cli.Usagef("%w (meshd sim list shows the names)", err)
		case errors.As(err, &bad):
			return nil, cli.Usagef("%w", err)
		case err != nil:
			return nil, err
		}
		runs = append(runs, some...)
	}
	spec.WriteWarnings(std.Err, runs...)
	return runs, nil
}

// runner runs scenarios one after the other and shows their progress.
type runner struct {
	bar   *progress
	total int // number of runs
	n     int // number of runs that have begun
}

func newRunner(std cli.Streams, total int) *runner {
	return &runner{bar: newProgress(std.Err), total: total}
}

// run runs a scenario. Its error names the run. It may return a result together with an error:
// what the run had reached when it failed.
func (p *runner) run(ctx context.Context, s *spec.Scenario, opts netsim.Options) (*report.Result, error) {
	p.n++
	name := s.Name
	if opts.System != "" && opts.System != "meshd" {
		name += ", " + opts.System
	}
	label := name
	if p.total > 1 {
		label = fmt.Sprintf("%d of %d: %s", p.n, p.total, name)
	}
	p.bar.begin(label)
	defer p.bar.end()
	opts.Progress = p.bar.show
	r, err := netsim.Run(ctx, s, opts)
	var stalled *report.StalledError
	switch {
	case err == nil && r.Failed > 0 && r.Completed == 0:
		return r, fmt.Errorf("%s: nobody got the image", name)
	case err == nil:
		return r, nil
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%s: interrupted", name)
	case errors.Is(err, netsim.ErrNoNode):
		return nil, cli.Usagef("%s: %w", name, err)
	case errors.As(err, &stalled): // the result says what hosts were waiting for
		return r, fmt.Errorf("%s: stopped at %v: %s", name, stalled.At.Round(time.Millisecond), stalled.Why)
	}
	return r, fmt.Errorf("%s: %w", name, err)
}

// plot draws the results of one scenario into dir. If there are several scenarios, each gets its
// own directory below dir.
func plot(dir string, scenarios int, results []*report.Result) error {
	if len(results) == 0 {
		return nil
	}
	if scenarios > 1 {
		dir = filepath.Join(dir, fileName(results[0].Scenario))
	}
	return report.Plot(dir, results...)
}

// fileName turns the name of a run into a file name: "table-20 layers[0].size=1.28GB" becomes
// table-20-layers0.size-1.28GB.
func fileName(name string) string {
	safe := strings.Map(func(r rune) rune {
		switch {
		case r == ' ', r == '=', r == '/', r == '\\':
			return '-'
		case r == '[', r == ']', unicode.IsControl(r):
			return -1
		}
		return r
	}, name)
	return cmp.Or(strings.TrimLeft(safe, "."), "scenario")
}
