package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/plan"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/node/admin/client"
	"github.com/meshd-project/meshd/node/config"
)

// askTimeout is how long the node may take to ask all others.
const askTimeout = 2 * time.Minute

// planCommand is `meshd sim plan`, which predicts rollouts in a running mesh or in a scenario.
type planCommand struct {
	File   string `arg:"" optional:"" help:"Scenario file, or the name of a ready-made scenario (default: the mesh of the node on this host)."`
	Image  string `placeholder:"NAME" help:"Plan the rollout of this image (default: the average pull of the last day)."`
	After  string `placeholder:"NAME" help:"Assume that the hosts already have the layers of this image."`
	Output string `short:"o" placeholder:"FILE" help:"Write the mesh to this file as a scenario that you can edit and run."`
	HTML   string `name:"html" placeholder:"FILE" help:"Write a report with the table, completion curves and the traffic between zones to this file."`
	JSON   bool   `name:"json" help:"Print the plan as a JSON object."`
	engineFlags

	AdminAddr      string `env:"MESHD_ADMIN_ADDR" default:"${admin_addr}" placeholder:"ADDR" help:"Admin address of the node: HOST:PORT, https://HOST:PORT or unix:PATH (default ${default})."`
	AdminTokenFile string `env:"MESHD_ADMIN_TOKEN_FILE" placeholder:"FILE" help:"File with the admin token (default: admin.token in --data-dir, if it is readable)."`
	AdminCA        string `name:"admin-ca" env:"MESHD_ADMIN_CA" placeholder:"FILE" help:"CA certificates (PEM) to trust for the admin address (default: the system's)."`
	DataDir        string `env:"MESHD_DATA_DIR" default:"${data_dir}" placeholder:"DIR" help:"Data directory of the node, which contains its admin token."`
}

// Validate checks the flags. kong calls it before Run.
func (c *planCommand) Validate() error {
	switch {
	case c.File != "" && c.Image+c.After+c.Output != "":
		return errors.New("--image, --after and --output work only with a running mesh, not with a file")
	case c.After != "" && c.Image == "":
		return errors.New("--after needs --image")
	}
	return c.engineFlags.Validate()
}

// Run makes the plan and prints it.
func (c *planCommand) Run(ctx context.Context, std cli.Streams) error {
	rollouts, text, err := c.rollouts(ctx, std)
	if err != nil {
		return err
	}
	runner := newRunner(std, plan.Runs(rollouts))
	p, err := plan.Make(ctx, rollouts, func(ctx context.Context, s *spec.Scenario, o netsim.Options) (*report.Result, error) {
		opts := c.options()
		opts.System = o.System
		return runner.run(ctx, s, opts)
	})
	if bad := new(*spec.Error); errors.As(err, bad) {
		return cli.Usagef("%w", err)
	} else if err != nil {
		return err
	}
	if c.File == "" {
		p.Notes = append(p.Notes, plan.Warnings(text)...)
		p.Notes = append(p.Notes, fmt.Sprintf("%d values are assumed, and a time that is marked so can be far off. To put in the true values: meshd sim plan -o FILE.",
			bytes.Count(text, []byte("# assumed"))))
	}
	if c.JSON {
		err = printJSON(std, p)
	} else {
		err = p.WriteText(std.Out)
	}
	if c.HTML == "" {
		return err
	}
	var page bytes.Buffer
	return errors.Join(err, p.WriteHTML(&page, text), os.WriteFile(c.HTML, page.Bytes(), 0o644))
}

// rollouts returns the runs to plan and, if they come from the mesh, the text of their file.
func (c *planCommand) rollouts(ctx context.Context, std cli.Streams) ([]*spec.Scenario, []byte, error) {
	if c.File != "" {
		runs, err := find(std, []string{c.File})
		return runs, nil, err
	}
	admin, err := client.New(client.Config{
		Addr: c.AdminAddr, TokenFile: c.AdminTokenFile, CA: c.AdminCA, OwnToken: filepath.Join(c.DataDir, config.AdminTokenFile),
	})
	if err != nil {
		return nil, nil, cli.Usagef("%w", err)
	}
	text, err := plan.Survey(ctx, func(ctx context.Context, path string, out any) error {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		return admin.Do(ctx, http.MethodGet, path, nil, out)
	}, plan.Question{Image: c.Image, After: c.After})
	if err != nil {
		return nil, nil, fmt.Errorf("node at %s: %w", c.AdminAddr, err)
	}
	if c.Output != "" {
		if err := os.WriteFile(c.Output, text, 0o644); err != nil {
			return nil, nil, err
		}
	}
	s, err := spec.Parse("the scenario of the mesh", text)
	return []*spec.Scenario{s}, text, err
}
