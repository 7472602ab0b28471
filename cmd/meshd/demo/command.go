package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// Command is the command line of `meshd demo`.
type Command struct {
	Nodes        int           `default:"6" help:"Number of nodes."`
	Zones        int           `default:"2" help:"Number of zones."`
	SeedsPerZone int           `default:"1" help:"Number of seeds in each zone."`
	Size         units.Bytes   `default:"256MiB" placeholder:"SIZE" help:"Size of the image (default ${default})."`
	Layers       int           `default:"5" help:"Number of layers in the image, or of files with --model."`
	Model        bool          `help:"Download an AI model from a hub instead of an image from a registry."`
	ImageSeed    uint64        `placeholder:"N" help:"Random seed for the content of the image. With 0, each run has a new image."`
	Timeout      time.Duration `default:"5m" placeholder:"TIME" help:"Give up after this time (default ${default})."`
	Keep         bool          `help:"Leave the mesh running until Ctrl-C and print commands to pull from it."`
	Open         bool          `help:"Show the mesh in the browser while the image is pulled. This implies --keep."`
}

// Limits for a mesh on one machine.
const (
	maxNodes  = 64
	maxLayers = 64
	minSize   = 1 << 20
)

// Validate checks the flags. kong calls it before Run.
func (c *Command) Validate() error {
	switch {
	case c.Nodes < 1 || c.Nodes > maxNodes:
		return fmt.Errorf("--nodes: want 1 to %d", maxNodes)
	case c.Zones < 1 || c.Zones > c.Nodes:
		return errors.New("--zones: want 1 to the number of nodes")
	case c.SeedsPerZone < 0 || c.SeedsPerZone*c.Zones > c.Nodes:
		return errors.New("--seeds-per-zone: more seeds than nodes")
	case c.Layers < 1 || c.Layers > maxLayers:
		return fmt.Errorf("--layers: want 1 to %d", maxLayers)
	case c.Size < minSize:
		return fmt.Errorf("--size: want at least %v", units.Bytes(minSize))
	case c.Timeout <= 0:
		return errors.New("--timeout: want more than 0")
	}
	return nil
}

// Run runs the demo. It returns an error if a pull fails or the nodes do not share.
func (c *Command) Run(ctx context.Context, std cli.Streams) (err error) {
	dir, err := os.MkdirTemp("", "meshd-demo-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	m := &mesh{dir: dir, registry: testbed.NewRegistry()}
	defer m.stop()

	bounded, cancel := context.WithTimeoutCause(ctx, c.Timeout, fmt.Errorf("not done after %v (--timeout)", c.Timeout))
	defer cancel()
	failed := c.run(bounded, m, std)
	if cause := context.Cause(bounded); cause != nil && failed != nil {
		failed = fmt.Errorf("%w: %w", cause, failed)
	}
	if (c.Keep || c.Open) && m.joined && bounded.Err() == nil {
		m.explain(std.Out)
		<-ctx.Done()
	}
	return failed
}

// run starts the mesh, pulls the image and prints the report.
func (c *Command) run(ctx context.Context, m *mesh, std cli.Streams) error {
	var what content
	if c.Model {
		safetext.Fprintf(std.Err, "making a model of %v in %d files\n", c.Size, c.Layers)
		hub, err := newModel(int64(c.Size), c.Layers, c.ImageSeed)
		if err != nil {
			return err
		}
		m.hub, what = hub, hub
	}
	safetext.Fprintf(std.Err, "starting a registry and %d nodes in %d zones\n", c.Nodes, c.Zones)
	if err := m.start(ctx, c.Nodes, c.Zones, c.SeedsPerZone); err != nil {
		return err
	}
	if !c.Model {
		safetext.Fprintf(std.Err, "pushing an image of %v in %d layers\n", c.Size, c.Layers)
		img, err := pushImage(ctx, m.registry.Addr, int64(c.Size), c.Layers, c.ImageSeed)
		if err != nil {
			return fmt.Errorf("push to the demo registry: %w", err)
		}
		what = image{img, m.registry}
	}
	page := "http://" + m.nodes[len(m.nodes)-1].Admin + "/"
	safetext.Fprintf(std.Err, "watch it in a browser: %s\n", page)
	if c.Open {
		if err := exec.CommandContext(ctx, "xdg-open", page).Run(); err != nil {
			safetext.Fprintf(std.Err, "cannot open a browser: %v\n", err)
		}
	}
	before := what.sent()
	seen, done := newProgress(std.Err, what.size()*int64(c.Nodes))
	results := m.pullAll(ctx, what, seen)
	done()
	r := newReport(what.String(), what.size(), results, what.sent()-before)
	for _, x := range results {
		if x.err != nil {
			safetext.Fprintf(std.Err, "--- end of the log of %s\n%s", x.node.Name, safetext.Block(x.node.Tail(3000)))
		}
	}
	r.write(std.Out)
	return r.verdict()
}
