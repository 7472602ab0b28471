package sim

import (
	"context"
	"errors"
	"fmt"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// quickNodes is the largest number of nodes with which --quick runs a scenario.
const quickNodes = 300

// goalsCommand is `meshd sim goals`, which checks whether scenarios reach their goals.
type goalsCommand struct {
	Names []string `arg:"" optional:"" name:"name" help:"Scenario files, or names of ready-made scenarios (default: all ready-made scenarios that have goals)."`
	engineFlags
	Quick    bool `help:"Skip scenarios with more than 300 nodes. The run then takes minutes instead of hours."`
	Baseline bool `help:"Simulate other systems too, and add two columns for each: its time divided by the lower bound, and how many copies of the image the registry sent."`
}

// Run runs the scenarios that have goals and prints one table. It fails if a goal is missed.
func (c *goalsCommand) Run(ctx context.Context, std cli.Streams) error {
	runs, err := c.runs(std)
	if err != nil {
		return err
	}
	var rivals []string
	if c.Baseline {
		rivals = netsim.Systems[1:]
	}
	p := newRunner(std, len(runs)*(1+len(rivals)))
	var rows []report.Scored
	var errs []error
	missed := 0
	for _, s := range runs {
		row, err := c.row(ctx, p, s, rivals)
		errs = append(errs, err)
		if ctx.Err() != nil {
			break
		}
		if row.Result == nil {
			continue
		}
		rows = append(rows, row)
		missed += len(row.Goals.Missed(row.Result))
	}
	if len(rows) > 0 {
		errs = append(errs, report.WriteGoals(std.Out, rivals, rows...))
	}
	if missed > 0 {
		errs = append(errs, fmt.Errorf("%d goals missed", missed))
	}
	return errors.Join(errs...)
}

// runs returns the runs that have goals: those of the named scenarios, or of all ready-made ones
// if none is named.
func (c *goalsCommand) runs(std cli.Streams) ([]*spec.Scenario, error) {
	names := c.Names
	if len(names) == 0 {
		names = netsim.Ready()
	}
	all, err := find(std, names)
	if err != nil {
		return nil, err
	}
	var runs []*spec.Scenario
	for _, s := range all {
		switch {
		case !s.Goals.Given():
			if len(c.Names) > 0 {
				return nil, cli.Usagef("%s has no goals", s.Name)
			}
		case !c.Quick || s.Nodes() <= quickNodes:
			runs = append(runs, s)
		}
	}
	return runs, nil
}

// row runs a scenario with meshd and with the rivals, and returns their results as a row of the
// table. A rival that does not support the scenario has no result there; that is not an error.
func (c *goalsCommand) row(ctx context.Context, p *runner, s *spec.Scenario, rivals []string) (report.Scored, error) {
	r, err := p.run(ctx, s, c.options())
	row := report.Scored{Goals: s.Goals, Result: r}
	for _, system := range rivals {
		if ctx.Err() != nil {
			break
		}
		opts := c.options()
		opts.System = system
		rival, _ := p.run(ctx, s, opts)
		row.Rivals = append(row.Rivals, rival)
	}
	return row, err
}
