package sim

import (
	"context"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/netsim"
)

// baselineCommand is `meshd sim baseline`, which compares meshd with the rival systems.
type baselineCommand struct {
	Files []string `arg:"" name:"file" help:"Scenario files, or names of ready-made scenarios from 'meshd sim list'."`
	engineFlags
	JSON bool   `name:"json" help:"Print each result as a JSON object."`
	Plot string `placeholder:"DIR" help:"Write plots to this directory. One compares the completion times, and the others show each system's sources and links."`
}

// Run runs every scenario with every system. For a rival that cannot run a scenario it reports the
// reason.
func (c *baselineCommand) Run(ctx context.Context, std cli.Streams) error {
	runs, err := find(std, c.Files)
	if err != nil {
		return err
	}
	all := runCommand{engineFlags: c.engineFlags, JSON: c.JSON, Plot: c.Plot, Seeds: 1}
	return all.runAll(ctx, std, runs, netsim.Systems, c.options())
}
