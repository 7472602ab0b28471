package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/netsim/explore"
	"github.com/meshd-project/meshd/netsim/spec"
)

// maxFleets is the highest value that --count accepts.
const maxFleets = 1_000_000

// exploreCommand is `meshd sim explore`, which scores meshd in random fleets.
type exploreCommand struct {
	Files        []string `arg:"" optional:"" name:"file" help:"Scenario files or ready-made scenarios to score instead of random fleets."`
	First        uint64   `default:"1" placeholder:"SEED" help:"Random seed of the first fleet (default ${default}). The same number always gives the same fleet."`
	Count        int      `default:"100" placeholder:"N" help:"Number of fleets (default ${default})."`
	Family       string   `placeholder:"NAME" help:"Simulate only the fleets of this family: one-zone, many-zones, rolling, thin-sites, busy, faults, slow-uplinks, many-sites, thin-links, crawling or unequal-sites. The last four run only if you name them."`
	EarlierPulls int      `placeholder:"N" help:"Warm up the nodes of each fleet by pulling this many other images first."`
	Manifest     bool     `help:"Make the clients of each fleet request the manifest before the layers."`
	Write        string   `placeholder:"DIR" help:"Write the scenario file of each fleet to this directory."`
	Shrink       string   `placeholder:"DIR" help:"Minimize each fleet that breaks a promise, and write its scenario file to this directory. This takes a few seconds per fleet."`
	JSON         bool     `name:"json" help:"Print the verdict on each fleet as a JSON object."`
	Workers      int      `placeholder:"N" help:"Number of worker goroutines, or 0 for one per CPU. It does not affect the results."`
}

// Validate checks the flags. kong calls it before Run.
func (c *exploreCommand) Validate() error {
	switch {
	case c.Count < 1 || c.Count > maxFleets:
		return fmt.Errorf("--count: want 1 to %d", maxFleets)
	case c.EarlierPulls < 0:
		return errors.New("--earlier-pulls: want 0 or more")
	case c.Workers < 0:
		return errors.New("--workers: want 0 or more")
	case c.Family != "" && !slices.Contains(explore.Families(), c.Family):
		return fmt.Errorf("--family: want one of %s", strings.Join(explore.Families(), ", "))
	case len(c.Files) > 0 && (c.Family+c.Write+c.Shrink != "" || c.EarlierPulls > 0 || c.Manifest):
		return errors.New("--family, --earlier-pulls, --manifest, --write and --shrink work only with random fleets, not with files")
	}
	return nil
}

// Run prints the verdicts that were complete when it ended. It fails if a promise is broken.
func (c *exploreCommand) Run(ctx context.Context, std cli.Streams) error {
	judge := c.judgeFleets
	if len(c.Files) > 0 {
		judge = c.judgeFiles
	}
	verdicts, err := judge(ctx, std)
	err = errors.Join(err, c.print(std, verdicts))
	failed := explore.Failed(verdicts)
	if err == nil && c.Shrink != "" {
		err = c.shrink(ctx, std, failed)
	}
	switch {
	case ctx.Err() != nil:
		return errors.New("interrupted")
	case err == nil && len(failed) > 0:
		return fmt.Errorf("%d of %d fleets break a promise", len(failed), len(verdicts))
	}
	return err
}

func (c *exploreCommand) judgeFleets(ctx context.Context, _ cli.Streams) ([]explore.Verdict, error) {
	fleets, err := explore.Fleets(c.First, c.Count, c.Family)
	if err != nil {
		return nil, err
	}
	for i := range fleets {
		c.adjust(&fleets[i])
	}
	if c.Write != "" {
		for _, f := range fleets {
			if err := writeFleet(filepath.Join(c.Write, f.Name()+".yaml"), f); err != nil {
				return nil, err
			}
		}
	}
	return explore.JudgeAll(ctx, fleets, c.Workers)
}

// adjust applies the flags to a fleet that was drawn.
func (c *exploreCommand) adjust(f *explore.Fleet) {
	f.EarlierPulls = c.EarlierPulls
	f.Manifest = f.Manifest || c.Manifest
}

func (c *exploreCommand) judgeFiles(ctx context.Context, std cli.Streams) ([]explore.Verdict, error) {
	runs, err := find(std, c.Files)
	if err != nil {
		return nil, err
	}
	var verdicts []explore.Verdict
	for _, s := range runs {
		v, err := explore.Judge(ctx, s)
		if bad := new(*spec.Error); errors.As(err, bad) {
			return verdicts, cli.Usagef("%w", err)
		} else if err != nil {
			return verdicts, err
		}
		verdicts = append(verdicts, v)
	}
	return verdicts, nil
}

// shrink writes a small scenario file for the first promise that each fleet breaks.
func (c *exploreCommand) shrink(ctx context.Context, std cli.Streams, failed []explore.Verdict) error {
	for _, v := range failed {
		drawn, err := explore.Fleets(v.Seed, 1, v.Family)
		if err != nil {
			return err
		}
		whole := drawn[0]
		c.adjust(&whole)
		f, err := explore.Shrink(ctx, whole, v.Broken[0].Promise)
		if err != nil {
			return err
		}
		file := filepath.Join(c.Shrink, f.Name()+"-small.yaml")
		if err := writeFleet(file, f); err != nil {
			return err
		}
		safetext.Fprintf(std.Err, "%s: %s\n", file, f.About)
	}
	return nil
}

func writeFleet(file string, f explore.Fleet) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, f.File(), 0o644)
}

func (c *exploreCommand) print(std cli.Streams, verdicts []explore.Verdict) error {
	if !c.JSON && len(verdicts) > 0 {
		return explore.WriteTable(std.Out, verdicts)
	}
	for _, v := range verdicts {
		if err := printJSON(std, v); err != nil {
			return err
		}
	}
	return nil
}
