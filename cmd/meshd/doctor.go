package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/setup"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/client"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// doctorCommand is `meshd doctor`, which finds mistakes in the setup of a node.
type doctorCommand struct {
	outageFlags
	adminFlags
	JSON bool `name:"json" help:"Print the checks as a JSON list."`
}

// Run asks the node to check itself and prints the results. It returns an error if a check failed.
// If the node does not answer, it prints a failed check with the reason, and checks the service.
func (d *doctorCommand) Run(ctx context.Context, std cli.Streams) error {
	if d.Outage {
		return d.checkOutage(ctx, std)
	}
	if _, err := d.Client(); err != nil {
		return err
	}
	routes := make(chan []checkRow, 1)
	go func() { routes <- d.routeRows(ctx) }()
	checks := d.checks(ctx)
	var rows []checkRow
	for _, c := range checks {
		rows = append(rows, checkRow{Check: c})
	}
	for _, row := range <-routes {
		checks = append(checks, row.Check)
		rows = append(rows, row)
	}
	return d.report(std, checks, rows)
}

// checkRow is a check as --json prints it.
type checkRow struct {
	doctor.Check
	Route *setup.Route `json:"route,omitempty"`
}

// routeRows says for each runtime and registry whether pulls use the mesh.
func (d *doctorCommand) routeRows(ctx context.Context) (rows []checkRow) {
	runtimes := setup.FindRuntimes(ctx, &d.AdminFlags)
	if runtimes.NeedRoot {
		return []checkRow{{Check: doctor.Check{Level: doctor.Skipped, What: "route", Found: "run doctor as root to see which pulls use the mesh"}}}
	}
	for _, check := range runtimes.CheckPort() {
		rows = append(rows, checkRow{Check: check})
	}
	for _, route := range runtimes.Routes(ctx) {
		rows = append(rows, checkRow{route.Check(), &route})
	}
	return rows
}

// report prints the checks, or asJSON with --json. It returns an error if a check failed.
func (d *doctorCommand) report(std cli.Streams, checks []doctor.Check, asJSON any) (err error) {
	if d.JSON {
		err = printJSON(std.Out, asJSON)
	} else {
		err = cli.PrintChecks(std.Out, checks)
	}
	if err != nil {
		return err
	}
	failed := 0
	for _, c := range checks {
		if c.Level == doctor.Fail {
			failed++
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d checks failed", failed, len(checks))
	}
	return nil
}

func (d *doctorCommand) checks(ctx context.Context) (checks []doctor.Check) {
	err := d.Do(ctx, http.MethodGet, "/v1/doctor", nil, &checks)
	if err == nil {
		return checks
	}
	var refusal *admin.Error
	if errors.As(err, &refusal) { // the node runs, and its error says what to do
		return []doctor.Check{{Level: doctor.Fail, What: "node", Found: fmt.Sprintf("no checks from %s: %v", d.AdminAddr, err)}}
	}
	reason := err.Error()
	if errors.As(err, new(*client.NoNodeError)) {
		reason = "nothing listens there" // without the advice to run the doctor
	}
	down := doctor.Check{
		Level: doctor.Fail, What: "node", Found: fmt.Sprintf("no answer at %s: %s", d.AdminAddr, reason),
		Do: "start it (sudo systemctl start meshd), or give its --admin-addr; its log says why it stopped",
	}
	service, ok := checkStoppedService(ctx, err)
	if !ok {
		return []doctor.Check{down}
	}
	if service.Level == doctor.Fail || service.Level == doctor.Warn {
		down.Do = "" // starting it would not help
	}
	return []doctor.Check{down, service}
}
