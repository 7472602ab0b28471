package main

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/node"
)

// doctorCommand is `meshd doctor`, which finds mistakes in the setup of a node.
type doctorCommand struct {
	outageFlags
	adminFlags
	JSON bool `name:"json" help:"Print the checks as a JSON list."`
}

// Run asks the node to check itself and prints the results. It returns an error if a check failed.
// If the node does not answer, it prints a single failed check with the reason.
func (d *doctorCommand) Run(ctx context.Context, std cli.Streams) error {
	if d.Outage {
		return d.checkOutage(ctx, std)
	}
	checks, err := d.checks(ctx)
	if err != nil {
		return err
	}
	return d.report(std, checks, checks)
}

// report prints the checks, or asJSON with --json. It returns an error if a check failed.
func (d *doctorCommand) report(std cli.Streams, checks []node.Check, asJSON any) (err error) {
	if d.JSON {
		err = printJSON(std.Out, asJSON)
	} else {
		err = aligned(std.Out, func(w io.Writer) { printChecks(w, checks) })
	}
	if err != nil {
		return err
	}
	failed := 0
	for _, c := range checks {
		if c.Level == node.Fail {
			failed++
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d checks failed", failed, len(checks))
	}
	return nil
}

func (d *doctorCommand) checks(ctx context.Context) (checks []node.Check, err error) {
	if _, err := d.client(); err != nil {
		return nil, err
	}
	if err := d.do(ctx, http.MethodGet, "/v1/doctor", nil, &checks); err != nil {
		return []node.Check{{
			Level: node.Fail, What: "node", Found: fmt.Sprintf("no answer at %s: %v", d.AdminAddr, err),
			Do: "start it (systemctl start meshd), or give its --admin-addr; its log says why it stopped",
		}}, nil
	}
	return checks, nil
}

// printChecks prints a line for each check, followed by the suggested fix.
func printChecks(w io.Writer, checks []node.Check) {
	for _, c := range checks {
		fmt.Fprintf(w, "%s\t%s\t%s\n", c.Level, c.What, singleLine(c.Found))
		if c.Do != "" {
			fmt.Fprintf(w, "\t\t-> %s\n", singleLine(c.Do))
		}
	}
}
