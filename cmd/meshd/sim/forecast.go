package sim

import (
	"context"
	"fmt"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/netsim/lab"
	"github.com/meshd-project/meshd/netsim/spec"
)

// forecastScenarios are what `meshd sim lab --plan` runs if no scenario is named.
var forecastScenarios = []string{"plan-3-sites"}

// forecast makes a plan from the running mesh of each scenario, and compares it with the next
// rollout in that mesh.
func (c *labCommand) forecast(ctx context.Context, std cli.Streams, runs []*spec.Scenario) error {
	for _, s := range runs {
		f, err := lab.RunForecast(ctx, s, lab.Options{Progress: std.Err, Logs: c.Logs})
		if err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
		table := std.Out
		if c.JSON {
			table, err = std.Err, printJSON(std, f)
		} else {
			_, err = safetext.Fprintf(std.Out, "%s\n", f.Scenario)
		}
		if err != nil {
			return err
		}
		if right, err := f.Write(table); err != nil {
			return err
		} else if c.Strict && !right {
			return fmt.Errorf("%s: plan and lab differ", s.Name)
		}
	}
	return nil
}
