package main

import (
	"context"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/unit"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node"
	"github.com/meshd-project/meshd/node/config"
)

// check is `meshd run --check`. It prints what it has read, whether a node can start with that, and
// what the operator may not have meant.
func check(ctx context.Context, c config.Config, std cli.Streams) error {
	safetext.Fprintf(std.Out, "Checking as user %s: %s.\n", currentUserName(), sourceText(c.Source))
	if err := node.CheckConfig(c); err != nil {
		return err
	}
	for _, warning := range node.Warnings(c) {
		safetext.Fprintf(std.Err, "warning: %s\n", c.Source.Fault(warning))
	}
	for _, limit := range []struct {
		flag string
		rate units.Rate
	}{
		{"--download-limit", c.Exchange.DownloadLimit},
		{"--upload-limit", c.Exchange.UploadLimit},
		{"--origin-limit", c.Origin.Limit},
		{"--zone-limit", c.Exchange.ZoneLimit},
	} {
		if limit.rate > 0 {
			safetext.Fprintf(std.Out, "%s is %s.\n", c.Source.Keys(limit.flag), limit.rate.Both())
		}
	}
	_, err := fmt.Fprintln(std.Out, canStartText(ctx, c.Source.File))
	return err
}

func sourceText(s config.Source) string {
	file := "no settings file"
	if s.File != "" {
		file = s.File
	}
	if len(s.Overridden) == 0 {
		return file + ", and no flags or variables"
	}
	return file + ", and flags or variables for " + strings.Join(s.Overridden, ", ")
}

// canStartText returns the verdict of a check that has succeeded. file is the settings file, or
// "". The operator may assume that the verdict holds for the service. So if the check has left out
// the service's file, or has read it with root's rights, canStartText checks the service too.
func canStartText(ctx context.Context, file string) string {
	const canStart = "A node can start with this configuration."
	service, ok := unit.Find(ctx)
	if !ok {
		return canStart
	}
	var start string
	switch serviceFile := service.Setting("config"); {
	case file == "" && serviceFile != "":
		start = "A node can start without a settings file. The service reads " + serviceFile
	case file == serviceFile && service.NeedsOtherUser():
		start = "A node can start with this configuration as root. The service runs as " + service.User
	default:
		return canStart
	}
	switch result := service.Check(ctx); {
	case result.Fault != "":
		return start + ", and cannot start:\n" + result.Fault
	case result.Unchecked != "":
		return start + ", and is unchecked:\n" + result.Unchecked
	}
	return start + ", and can start too."
}

func currentUserName() string {
	id := strconv.Itoa(os.Geteuid())
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}
