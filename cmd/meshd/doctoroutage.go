package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/setup"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/admin/doctor"
	"github.com/meshd-project/meshd/seed/preheat"
)

// outagePatience is how long the node may take to check one image.
const outagePatience = time.Minute

// outageFlags are those of `meshd doctor --outage IMAGE...`.
type outageFlags struct {
	Image       []string `arg:"" optional:"" placeholder:"IMAGE" help:"Images to check with --outage, named as for docker pull, or hf://OWNER/MODEL."`
	Outage      bool     `help:"Check whether this host could pull the images if their registry were unavailable now. The node contacts no registry for this. Only a client that bypasses the node does, without a login."`
	Platform    string   `placeholder:"OS/ARCH" help:"Platform of a multi-platform image to check with --outage, or 'all' (default: the node's own)."`
	Credentials string   `placeholder:"FILE|docker" help:"Client credentials to check with --outage: a file with USER:PASSWORD, a config.json, or 'docker' for those that docker has stored. For a model, give a file with the token. They count only if the runtime would send them to meshd (default: the login that the runtime has stored)."`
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
	answers := make([]api.OutageCheck, len(d.Image))
	checks := make([]doctor.Check, len(d.Image))
	runtimes := setup.FindRuntimes(ctx, &d.AdminFlags)
	for i, image := range d.Image {
		answer, err := d.checkImage(ctx, runtimes, image)
		if err != nil {
			return fmt.Errorf("check %s: %w", image, err)
		}
		answers[i], checks[i] = answer, answer.Check
	}
	return d.report(std, checks, answers)
}

// checkImage returns the check for the first runtime that would not get an image. If all would get
// it, it returns the check for the last one.
func (d *doctorCommand) checkImage(ctx context.Context, runtimes setup.Runtimes, name string) (c api.OutageCheck, err error) {
	name, byPath := runtimes.CutNode(name)
	image, err := preheat.ParseImage(name, oci.DockerHub)
	if err != nil {
		return c, cli.Usagef("%w", err)
	}
	own, err := d.authorization(ctx, image)
	if err != nil {
		return c, cli.Usagef("--credentials: %w", err)
	}
	if byPath {
		own = clientsetup.LoginFor(own, image.Registry)
	}
	var routes []setup.Route
	if !byPath && !image.Model {
		routes = runtimes.RoutesTo(ctx, image.Registry, image.Repository)
	}
	if len(routes) == 0 {
		c, err = d.askOutage(ctx, name, own)
		if c.AttestationsMissing && runtimes.Docker.NeedsAttestations() {
			c.Level = doctor.Fail
		}
		return c, err
	}
	for _, route := range routes {
		var login string
		login, err = awaitLogin(ctx, func(ctx context.Context) (string, error) { return route.Login(ctx, own), nil })
		if err != nil {
			return c, fmt.Errorf("login of %s: %w", route.Client, err)
		}
		c, err = d.askOutage(ctx, name, login)
		if route.PublicWay == setup.NotChecked {
			c.Found += " (" + route.String() + ")"
		}
		judgeRoute(&c, route, route.Client == "docker" && runtimes.Docker.NeedsAttestations())
		if err != nil || c.Level == doctor.Fail {
			break
		}
	}
	return c, err
}

// judgeRoute corrects the node's check for a runtime that would not ask the node for everything.
func judgeRoute(c *api.OutageCheck, route setup.Route, needsAttestations bool) {
	fail := func(found, do string) { c.Level, c.Found, c.Do = doctor.Fail, found, do }
	switch {
	case route.PublicWay.MissesMesh(), route.PublicWay == setup.AfterReload:
		fail(route.String(), route.Remedy())
	case c.Level == doctor.Fail && route.PrivateWay.MissesMesh():
		fail(c.Found+" ("+route.String()+")", "if the image is private: "+route.Remedy()+"; "+c.Do)
	case c.Level == doctor.Fail, !c.Attested, !needsAttestations:
	case c.AttestationsMissing:
		c.Level = doctor.Fail
	case route.LacksReferrers:
		fail("docker's hosts.toml does not let it ask meshd for referrers", "meshd setup docker")
	}
}

// authorization returns the header with the credentials of the flag.
func (d *doctorCommand) authorization(ctx context.Context, image preheat.Image) (string, error) {
	switch {
	case d.Credentials == "":
		return "", nil
	case image.Model:
		return origin.ReadToken(d.Credentials)
	}
	return origin.ReadCredentials(ctx, d.Credentials, image.Registry)
}

func (d *doctorCommand) askOutage(ctx context.Context, name, authorization string) (c api.OutageCheck, err error) {
	ctx, cancel := context.WithTimeout(ctx, outagePatience)
	defer cancel()
	q := api.OutageRequest{Image: name, Platform: d.Platform, Authorization: authorization}
	err = d.Do(ctx, http.MethodPost, "/v1/doctor/outage", q, &c)
	return c, err
}
