package sim

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// runCommand is `meshd sim run`, which simulates scenarios.
type runCommand struct {
	Files []string `arg:"" name:"file" help:"Scenario files, or names of ready-made scenarios from 'meshd sim list'."`
	engineFlags
	System string `default:"meshd" placeholder:"NAME" help:"System to simulate: meshd, or a rival (direct, cdn, random-swarm, tree)."`
	JSON   bool   `name:"json" help:"Print each result as a JSON object."`
	Plot   string `placeholder:"DIR" help:"Write plots of completion times, sources and links to this directory, as SVG and PNG. A sweep also gets a plot of its results against the swept value."`
	Seeds  int    `default:"1" placeholder:"N" help:"Run each scenario with this many consecutive random seeds, and print the median, minimum and maximum."`
	CSV    string `name:"csv" placeholder:"FILE" help:"Write each host's completion time to this CSV file."`

	Record      string   `placeholder:"FILE" help:"Write the events and actions of all nodes to this file, as JSON lines. This works only for a single run."`
	RecordNodes []string `placeholder:"NODE" help:"Limit --record to these nodes, such as a-1,b-seed-2."`
}

// Validate checks the flags. kong calls it before Run.
func (c *runCommand) Validate() error {
	switch {
	case c.Seeds < 1:
		return errors.New("--seeds: want 1 or more")
	case !slices.Contains(netsim.Systems, c.System):
		return fmt.Errorf("--system: want one of %s", strings.Join(netsim.Systems, ", "))
	case len(c.RecordNodes) > 0 && c.Record == "":
		return errors.New("--record-nodes needs --record")
	case c.Record != "" && c.System != "meshd":
		return errors.New("--record works only with --system meshd")
	}
	return c.engineFlags.Validate()
}

// Run runs the scenarios in order and prints the results of those that ended.
func (c *runCommand) Run(ctx context.Context, std cli.Streams) error {
	runs, err := find(std, c.Files)
	if err != nil {
		return err
	}
	opts := c.options()
	if c.Record != "" {
		if n := len(runs) * c.Seeds; n > 1 {
			return cli.Usagef("--record: takes one run, but there are %d", n)
		}
		f, err := os.Create(c.Record)
		if err != nil {
			return err
		}
		defer f.Close() // a failed write is reported by the run
		opts.Record, opts.RecordNodes = f, c.RecordNodes
	}
	return c.runAll(ctx, std, runs, []string{c.System}, opts)
}

// runAll runs every scenario with every system and each seed.
func (c *runCommand) runAll(ctx context.Context, std cli.Streams, runs []*spec.Scenario, systems []string, opts netsim.Options) error {
	p := newRunner(std, len(runs)*len(systems)*c.Seeds)
	var groups [][]*report.Result // by scenario and system
	var errs []error
	for _, s := range runs {
		var first []*report.Result // of each system
		for _, system := range systems {
			var results []*report.Result
			for i := 0; i < c.Seeds && ctx.Err() == nil; i++ {
				one := opts
				one.System, one.Seed = system, cmp.Or(opts.Seed, s.Seed)+uint64(i)
				r, err := p.run(ctx, s, one)
				errs = append(errs, err)
				if r != nil {
					results = append(results, r)
				}
			}
			if len(results) > 0 {
				groups, first = append(groups, results), append(first, results[0])
			}
		}
		if c.Plot != "" {
			errs = append(errs, plot(c.Plot, len(runs), first))
		}
	}
	if c.Plot != "" && len(systems) == 1 {
		errs = append(errs, plotSweeps(c.Plot, groups))
	}
	return errors.Join(append(errs, c.printRuns(std, groups))...)
}

// plotSweeps draws the pictures that compare the runs of each sweep.
func plotSweeps(dir string, groups [][]*report.Result) error {
	sweeps := map[string][][]*report.Result{}
	for _, g := range groups {
		name, _, _ := strings.Cut(g[0].Scenario, " ")
		sweeps[name] = append(sweeps[name], g)
	}
	var errs []error
	for name, sweep := range sweeps {
		if len(sweep) < 2 {
			continue
		}
		var first []*report.Result // of each group
		for _, g := range sweep {
			first = append(first, g[0])
		}
		folder := filepath.Join(dir, fileName(name))
		errs = append(errs, report.PlotRuns(folder, first...), report.PlotSweep(folder, sweep...))
	}
	return errors.Join(errs...)
}

func (c *runCommand) printRuns(std cli.Streams, groups [][]*report.Result) error {
	all := slices.Concat(groups...)
	var errs []error
	if c.CSV != "" {
		var text bytes.Buffer
		errs = append(errs, report.WriteHosts(&text, all...), os.WriteFile(c.CSV, text.Bytes(), 0o644))
	}
	if c.Seeds > 1 && !c.JSON && len(groups) > 0 {
		return errors.Join(append(errs, report.WriteSeeds(std.Out, groups...))...)
	}
	return errors.Join(append(errs, c.print(std, all))...)
}

func (c *runCommand) print(std cli.Streams, results []*report.Result) error {
	if !c.JSON && len(results) > 0 {
		return report.WriteTable(std.Out, results...)
	}
	for _, r := range results {
		// The wall time is not part of Result's own JSON, which is the same for the same seed.
		err := printJSON(std, struct {
			*report.Result
			WallS float64 `json:"wall_s"`
		}{r, r.WallS})
		if err != nil {
			return err
		}
	}
	return nil
}

// printJSON prints a result as an indented JSON object.
func printJSON(std cli.Streams, result any) error {
	enc := json.NewEncoder(std.Out)
	enc.SetIndent("", "  ")
	if err := enc.Encode(result); err != nil {
		return fmt.Errorf("write result: %w", err)
	}
	return nil
}
