package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/cmd/meshd/setup"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/node"
	"github.com/meshd-project/meshd/seed/origin"
	"github.com/meshd-project/meshd/seed/preheat"
)

// outagePatience is how long the node may take to check one image.
const outagePatience = time.Minute

// outageFlags are those of `meshd doctor --outage IMAGE...`.
type outageFlags struct {
	Image       []string `arg:"" optional:"" placeholder:"IMAGE" help:"Images to check with --outage, named as for docker pull, or hf://OWNER/MODEL."`
	Outage      bool     `help:"Check whether this host could pull the images if their registry were unavailable now. The check does not contact any registry."`
	Platform    string   `placeholder:"OS/ARCH" help:"Platform of a multi-platform image to check with --outage, or 'all' (default: the node's own)."`
	Credentials string   `placeholder:"FILE|docker" help:"Client credentials to check with --outage: a file with USER:PASSWORD, a config.json, or 'docker' for those that docker has stored. For a model, give a file with the token (default: none)."`
}

// Validate checks the flags. kong calls it before Run.
func (d *doctorCommand) Validate() error {
	switch {
	case d.Outage && len(d.Image) == 0:
		return errors.New("--outage: name at least one image")
	case !d.Outage && (len(d.Image) > 0 || d.Platform+d.Credentials != ""):
		return errors.New("images, --platform and --credentials work only with --outage")
	case d.Platform != "":
		return preheat.CheckPlatforms([]string{d.Platform})
	}
	return nil
}

// checkOutage prints a check for each image. It returns an error unless all could be pulled.
func (d *doctorCommand) checkOutage(ctx context.Context, std cli.Streams) error {
	answers := make([]node.OutageCheck, len(d.Image))
	checks := make([]node.Check, len(d.Image))
	needsAttestations := sync.OnceValue(func() bool { return daemons.AskDocker(ctx).NeedsAttestations() })
	for i, image := range d.Image {
		if err := d.askOutage(ctx, image, &answers[i]); err != nil {
			return fmt.Errorf("check %s: %w", image, err)
		}
		if answers[i].Attested && answers[i].Level != node.Fail && needsAttestations() {
			judgeForDocker(&answers[i])
		}
		checks[i] = answers[i].Check
	}
	return d.report(std, checks, answers)
}

// judgeForDocker fails the check of an image if this host's docker would not get its attestations.
func judgeForDocker(c *node.OutageCheck) {
	switch registry, _, _ := strings.Cut(c.What, "/"); {
	case c.AttestationsMissing:
		c.Level = node.Fail
	case setup.DockerLacksReferrers(registry):
		c.Level, c.Found, c.Do = node.Fail, "docker's hosts.toml does not let it ask meshd for referrers", "meshd setup docker"
	}
}

func (d *doctorCommand) askOutage(ctx context.Context, name string, answer *node.OutageCheck) error {
	ctx, cancel := context.WithTimeout(ctx, outagePatience)
	defer cancel()
	image, err := preheat.ParseImage(name, oci.DockerHub)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	q := node.OutageRequest{Image: name, Platform: d.Platform}
	switch {
	case d.Credentials == "":
	case image.Model:
		q.Authorization, err = origin.ReadToken(d.Credentials)
	default:
		q.Authorization, err = origin.ReadCredentials(ctx, d.Credentials, image.Registry)
	}
	if err != nil {
		return cli.Usagef("--credentials: %w", err)
	}
	return d.do(ctx, http.MethodPost, "/v1/doctor/outage", q, answer)
}
