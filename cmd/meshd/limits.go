package main

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/admin/api"
)

// limitsCommand is `meshd limits`, which shows and changes the rate limits of a node and its zone.
type limitsCommand struct {
	adminFlags
	Download  *units.Rate `placeholder:"RATE" help:"Set the maximum download rate from peers and registries together, such as 100MB/s. 0 means no limit."`
	Upload    *units.Rate `placeholder:"RATE" help:"Set the maximum upload rate to peers. 0 means no limit."`
	Origin    *units.Rate `placeholder:"RATE" help:"Set the maximum download rate from all registries together. 0 means no limit."`
	Zone      *units.Rate `placeholder:"RATE" xor:"zone" help:"Set the maximum rate at which this node's whole zone downloads from other zones and from registries. All nodes of the zone take it over, and keep it when they restart. 0 means no limit."`
	ResetZone bool        `xor:"zone" help:"Undo --zone: all nodes of the zone return to their setting zone-limit."`
	JSON      bool        `name:"json" help:"Print the limits as JSON."`
}

// Run changes the node's limits that have a flag on the command line, and then prints all limits.
func (l *limitsCommand) Run(ctx context.Context, std cli.Streams) error {
	method, change := http.MethodGet, any(nil)
	wanted := api.LimitsChange{Download: l.Download, Upload: l.Upload, Origin: l.Origin, Zone: l.Zone, ResetZone: l.ResetZone}
	if wanted != (api.LimitsChange{}) {
		method, change = http.MethodPut, wanted
	}
	var now api.LimitsAnswer
	if err := l.Do(ctx, method, "/v1/limits", change, &now); err != nil {
		return fmt.Errorf("limits of the node at %s: %w", l.AdminAddr, err)
	}
	if l.JSON {
		return printJSON(std.Out, now)
	}
	if now.Warning != "" {
		safetext.Fprintf(std.Err, "warning: %s\n", now.Warning)
	}
	return aligned(std.Out, func(w io.Writer) {
		safetext.Fprintf(w, "download\t%s\nupload\t%s\norigin\t%s\n", now.Download.Both(), now.Upload.Both(), now.Origin.Both())
		source := ""
		if now.ZoneFrom == api.ZoneFromCommand {
			source = ", set by meshd limits --zone"
		}
		safetext.Fprintf(w, "zone\t%s%s\n", now.Zone.Both(), source)
	})
}
