package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/lab"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// maxSlower is the highest value that --slower accepts.
const maxSlower = 1000

// labCommand is `meshd sim lab`, which compares the simulator with real processes.
type labCommand struct {
	Files []string `arg:"" optional:"" name:"file" help:"Scenario files, or names of ready-made scenarios (default: all whose names begin with lab-)."`
	engineFlags
	Runs    int     `default:"1" help:"Run each scenario this many times in the lab and print the medians."`
	Chain   bool    `default:"true" negatable:"" help:"Also run each scenario through a chain of plain caching proxies, as a baseline, unless the scenario has faults (default: on)."`
	Proxies bool    `help:"Also run each scenario with a plain caching proxy in place of each seed, unless the scenario has faults. A zone without a seed has the proxy on its first host."`
	Direct  bool    `help:"Also run each scenario with all hosts pulling directly from the registry, unless the scenario has faults."`
	Sims    int     `default:"9" help:"Simulate each scenario with this many random seeds, and take the run with the median time (default ${default})."`
	Slower  float64 `default:"1" placeholder:"FACTOR" help:"Divide all rates of the scenario by this factor and stretch its times, for a slow or busy machine. Ratios to the lower bound hardly change."`
	Rival   string  `enum:",spegel" default:"" placeholder:"spegel" help:"Compare meshd with this system, with a caching proxy in each zone, and with no mirror. containerd first pulls the image on all hosts but one, and then on the last host."`
	Plan    bool    `help:"Test 'meshd sim plan'. After the scenario's rollout, predict a second rollout from the running mesh, run it, and compare the results."`
	Logs    string  `placeholder:"DIR" help:"Save the nodes' debug logs in this directory, with a subdirectory for each run."`
	JSON    bool    `name:"json" help:"Print the simulator's and the lab's result of each scenario as a JSON object."`
	Strict  bool    `help:"Fail if the results of the simulator and the lab differ too much."`

	run func(context.Context, *spec.Scenario, lab.Options) (*lab.Result, error) // lab.Run unless a test sets it
}

// Validate checks the flags. kong calls it before Run.
func (c *labCommand) Validate() error {
	switch {
	case c.Runs < 1:
		return errors.New("--runs: want 1 or more")
	case c.Plan && c.Rival != "":
		return errors.New("--plan and --rival do not work together")
	case c.Sims < 1:
		return errors.New("--sims: want 1 or more")
	case !(c.Slower >= 1 && c.Slower <= maxSlower):
		return fmt.Errorf("--slower: want 1 to %d", maxSlower)
	}
	return c.engineFlags.Validate()
}

// Run checks all scenarios before the first one runs, and prints the results of all runs that ended.
func (c *labCommand) Run(ctx context.Context, std cli.Streams) error {
	if c.run == nil {
		c.run = lab.Run
	}
	switch {
	case len(c.Files) > 0:
	case c.Plan:
		c.Files = forecastScenarios
	case c.Rival != "":
		c.Files = contestScenarios
	default:
		c.Files = lab.Ready()
	}
	runs, err := find(std, c.Files)
	if err != nil {
		return err
	}
	for i := range runs {
		s := runs[i].Slower(c.Slower)
		if c.Seed != 0 {
			s.Seed = c.Seed
		}
		runs[i] = s
		if err := lab.Check(s); err != nil {
			return cli.Usagef("%w", err)
		}
	}
	if c.Plan {
		return c.forecast(ctx, std, runs)
	}
	if c.Rival != "" {
		return c.contest(ctx, std, runs)
	}
	p := newRunner(std, len(runs)*c.Sims)
	var pairs []lab.Pair
	var errs []error
	for _, s := range runs {
		pair, err := c.pair(ctx, p, std, s)
		errs = append(errs, err)
		if pair.Measured != nil {
			pairs = append(pairs, pair)
			errs = append(errs, c.judge(pair))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(append(errs, c.print(std, pairs))...)
}

// pair runs a scenario in the simulator and in the lab. If it fails, it returns what was complete by
// then; Measured is nil if nothing was.
func (c *labCommand) pair(ctx context.Context, p *runner, std cli.Streams, s *spec.Scenario) (lab.Pair, error) {
	model := *s
	model.Pull.Manifest = true // the clients of the lab always ask for it
	simulated, err := c.simulate(ctx, p, &model)
	if err != nil {
		return lab.Pair{}, err
	}
	pair := lab.Pair{Simulated: simulated}
	pair.Measured, err = c.measure(ctx, std, s, lab.Options{})
	if err == nil && c.Chain && len(s.Faults) == 0 { // the chain breaks with each of its hosts
		pair.Chain, err = c.measure(ctx, std, s, lab.Options{Chain: true})
	}
	if err == nil && c.Proxies && len(s.Faults) == 0 {
		pair.Proxies, err = c.measure(ctx, std, s, lab.Options{Proxies: true})
	}
	if err == nil && c.Direct && len(s.Faults) == 0 {
		opts := c.options()
		opts.System = "direct"
		if pair.SimulatedDirect, err = netsim.Run(ctx, &model, opts); err == nil {
			pair.Direct, err = c.measure(ctx, std, s, lab.Options{Direct: true})
		}
	}
	return pair, err
}

// measure runs a scenario in the lab, with the system that opts names, and returns the medians of
// all runs. If a run fails, it returns those of the earlier ones, nil if there are none.
func (c *labCommand) measure(ctx context.Context, std cli.Streams, s *spec.Scenario, opts lab.Options) (*lab.Result, error) {
	opts.Progress = std.Err
	var runs []*lab.Result
	for i := range c.Runs {
		if c.Logs != "" && !opts.Chain && !opts.Proxies && !opts.Direct {
			opts.Logs = filepath.Join(c.Logs, fmt.Sprintf("%s-%d", fileName(s.Name), i+1))
		}
		r, err := c.run(ctx, s, opts)
		if ctx.Err() != nil {
			return lab.Median(runs), fmt.Errorf("%s: interrupted", s.Name)
		}
		if err != nil {
			return lab.Median(runs), fmt.Errorf("%s: %w", s.Name, err)
		}
		runs = append(runs, r)
	}
	return lab.Median(runs), nil
}

// simulate runs a scenario with several seeds and returns the run in which the last host took the
// median time. One seed would not be enough: the node ids, which depend on it, decide which node
// imports which piece, and in the lab they also differ from run to run.
func (c *labCommand) simulate(ctx context.Context, p *runner, s *spec.Scenario) (*report.Result, error) {
	var all []*report.Result
	for i := range c.Sims {
		opts := c.options()
		opts.Seed = s.Seed + uint64(i)
		r, err := p.run(ctx, s, opts)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b *report.Result) int { return cmp.Compare(a.LastS, b.LastS) })
	return all[len(all)/2], nil
}

func (c *labCommand) judge(p lab.Pair) error {
	if m := p.Measured; m.WrongBytes > 0 || m.Completed == 0 || m.Failed > p.Simulated.Failed {
		return fmt.Errorf("%s: %d hosts failed in the lab, %d wrong bytes", m.Scenario, m.Failed, m.WrongBytes)
	}
	if apart := p.Apart(); c.Strict && len(apart) > 0 {
		return fmt.Errorf("%s: simulator and lab differ: %s", p.Measured.Scenario, strings.Join(apart, ", "))
	}
	return nil
}

func (c *labCommand) print(std cli.Streams, pairs []lab.Pair) error {
	if c.JSON {
		for _, p := range pairs {
			if err := printJSON(std, struct {
				Simulated *report.Result `json:"simulator"`
				Measured  *lab.Result    `json:"lab"`
				Chain     *lab.Result    `json:"chain,omitempty"`
				Proxies   *lab.Result    `json:"proxies,omitempty"`
				Direct    *lab.Result    `json:"direct,omitempty"`
				Apart     []string       `json:"apart"`
			}{p.Simulated, p.Measured, p.Chain, p.Proxies, p.Direct, append([]string{}, p.Apart()...)}); err != nil {
				return err
			}
		}
		return nil
	}
	if len(pairs) == 0 {
		return nil
	}
	if err := lab.WriteSystems(std.Out, pairs...); err != nil {
		return err
	}
	fmt.Fprintln(std.Out)
	if err := lab.WriteZones(std.Out, pairs...); err != nil {
		return err
	}
	return lab.WriteComparison(std.Out, pairs...)
}
