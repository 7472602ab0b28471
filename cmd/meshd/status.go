package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/admin/history"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/seed/storage"
)

// statusCommand is `meshd status`, which shows what a node is doing.
type statusCommand struct {
	adminFlags
	JSON bool `name:"json" help:"Print the node's response as JSON."`
}

// Run prints the status of the node.
func (s *statusCommand) Run(ctx context.Context, std cli.Streams) error {
	path := "/v1/status?check=true"
	if s.JSON {
		path = "/v1/status"
	}
	if err := show(ctx, std, &s.adminFlags, s.JSON, path, printStatus); err != nil || s.JSON {
		return err
	}
	return show(ctx, std, &s.adminFlags, false, "/v1/pulls", func(w io.Writer, now api.Pulls) {
		if len(now.Pulls) > 0 {
			fmt.Fprintln(w)
			printArriving(w, now.Pulls)
		}
	})
}

// printStatus prints a verdict, and the status as a table, without the rows that have nothing to say.
func printStatus(w io.Writer, s api.Status) {
	printVerdict(w, &s)
	fmt.Fprintln(w)
	for _, row := range []struct {
		label string
		value any
	}{
		{"peer id", s.PeerID},
		{"version", s.Version},
		{"zone", s.Zone},
		{"zone from", s.ZoneSource},
		{"zone next", s.ZoneNext},
		{"zone problem", s.ZoneProblem},
		{"mesh keys", meshKeysText(s.MeshKeys)},
		{"seed", s.Seed},
		{"peers", s.Peers},
		{"blobs arriving", len(s.Pulls)},
		{"origin requests", s.OriginRequests},
		{"duplicate bytes", units.Rounded(s.DuplicateBytes)},
		{"quarantined", len(s.Quarantined)},
		{"in from disk", units.Rounded(s.BytesIn.Disk)},
		{"in from own zone", units.Rounded(s.BytesIn.Zone)},
		{"in from other zones", units.Rounded(s.BytesIn.OtherZone)},
		{"in from registries", units.Rounded(s.BytesIn.Origin)},
		{"out to own zone", units.Rounded(s.BytesOut.Zone)},
		{"out to other zones", units.Rounded(s.BytesOut.OtherZone)},
		{"on disk", fmt.Sprintf("%s in %d blobs", units.Rounded(s.Store.Bytes), s.Store.Blobs)},
	} {
		if text := fmt.Sprint(row.value); text != "" {
			safetext.Fprintf(w, "%s\t%s\n", row.label, text)
		}
	}
	if n := s.NotKept; n != nil {
		safetext.Fprintf(w, "not kept on disk\tsince %s: %s\n\t-> %s\n", n.Since.Local().Format(time.DateTime), n.Why, n.Do)
	}
	if b := s.Storage; b != nil {
		safetext.Fprintf(w, "bucket, reading\t%s\n", healthText(b.Read))
		safetext.Fprintf(w, "bucket, writing\t%s, %d blobs waiting\n", healthText(b.Write), b.Pending)
	}
	printHistory(w, &s.History)
}

func meshKeysText(keys []p2p.MeshKey) string {
	var words []string
	for _, k := range keys {
		words = append(words, fmt.Sprintf("%s (%d connections)", k.ID, k.Connections))
	}
	return cmp.Or(strings.Join(words, ", "), "none: this node does not connect to other hosts")
}

func healthText(h storage.Health) string {
	if h.Problem == "" {
		return "works"
	}
	text := h.Problem
	if h.Detail != "" {
		text += ": " + h.Detail
	}
	return fmt.Sprintf("%s (failed %d times, next try in %s)", text, h.Failed, secondsText(h.Rest))
}

// printHistory says what clients on this host pulled lately.
func printHistory(w io.Writer, h *api.History) {
	for _, row := range []struct {
		name string
		history.Total
	}{{"last 24 hours", h.Day}, {"last 30 days", h.Month}} {
		safetext.Fprintf(w, "%s\t%s pulled, %s from registries; %d pulls, %d failed, %d slow\n", row.name,
			units.Rounded(row.Pulled), units.Rounded(row.Origin), row.Pulls, row.Failed, row.Slow)
	}
	if h.Bypass != "" {
		safetext.Fprintf(w, "bypass\t%s\n", troubleText(h.Bypass))
	}
	if h.Trouble != "" {
		safetext.Fprintf(w, "trouble\t%s\n", troubleText(h.Trouble))
	}
}
