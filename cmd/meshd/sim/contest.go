package sim

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/netsim/lab"
	"github.com/meshd-project/meshd/netsim/spec"
)

// contestScenarios are what `meshd sim lab --rival` runs if no scenario is named.
var contestScenarios = []string{"rivals-8"}

// contest pulls the image of each scenario through meshd and through other systems, and prints
// what was complete when a run failed.
func (c *labCommand) contest(ctx context.Context, std cli.Streams, runs []*spec.Scenario) error {
	var all []*lab.Contest
	var errs []error
	for _, s := range runs {
		for i := range c.Runs {
			for _, system := range []string{"meshd", "meshd-content", c.Rival, "proxy", "direct"} {
				opts := lab.Options{Progress: std.Err}
				if c.Logs != "" {
					opts.Logs = filepath.Join(c.Logs, fmt.Sprintf("%s-%s-%d", fileName(s.Name), system, i+1))
				}
				r, err := lab.RunContest(ctx, s, system, opts)
				if err != nil {
					errs = append(errs, fmt.Errorf("%s, %s: %w", s.Name, system, err))
				} else {
					all = append(all, r)
				}
			}
		}
	}
	if !c.JSON {
		return errors.Join(append(errs, lab.WriteContests(std.Out, all...))...)
	}
	for _, r := range all {
		errs = append(errs, printJSON(std, r))
	}
	return errors.Join(errs...)
}
