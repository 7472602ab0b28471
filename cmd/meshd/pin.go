package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/seed/preheat"
)

type pinCommands struct {
	Add pinAddCommand `cmd:"" default:"withargs" help:"Fetch an image to this node's disk and protect it from eviction."`
	Ls  pinLsCommand  `cmd:"" name:"ls" help:"List the pinned images of this node."`
}

// pinAddCommand is `meshd pin IMAGE`, which keeps an image on the node's disk.
type pinAddCommand struct {
	Image    string   `arg:"" help:"Image, named as for docker pull. If the tag moves later, the pin stays on the current digest."`
	For      lifetime `placeholder:"TIME" help:"Unpin the image after this time, such as 30d or 12h (default: never)."`
	Platform []string `sep:"," placeholder:"OS/ARCH" help:"Platforms of a multi-platform image, or 'all' (default: the node's own)."`
	Wait     bool     `help:"Wait until the node has the whole image."`
	JSON     bool     `name:"json" help:"Print the node's response as JSON."`
	adminFlags
}

// Run pins one image.
func (p *pinAddCommand) Run(ctx context.Context, std cli.Streams) error {
	body := map[string]any{"image": p.Image, "platforms": p.Platform}
	if p.For > 0 {
		body["for"] = time.Duration(p.For).String()
	}
	var pin api.Pin
	if err := p.Do(ctx, http.MethodPost, "/v1/pins", body, &pin); err != nil {
		return fmt.Errorf("pin %s: %w", p.Image, err)
	}
	if p.Wait {
		job, err := p.awaitPreheat(ctx, preheat.Job{ID: pin.Job}, func(preheat.Job) {})
		if err != nil {
			return err
		}
		if job.State != "succeeded" {
			return fmt.Errorf("pinned, but the image is incomplete: %s", job.Reason)
		}
		pin.Bytes, pin.Missing = job.Bytes, 0
	}
	if p.JSON {
		return printJSON(std.Out, pin)
	}
	safetext.Fprintf(std.Out, "pinned %s%s: %d blobs, %d of them being fetched (preheat %s)\n", pin.Image, untilText(pin.Until), len(pin.Blobs), pin.Missing, pin.Job)
	writeLeftOut(std.Out, pin.LeftOut)
	return nil
}

func untilText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return " until " + t.Local().Format(time.DateTime)
}

// lifetime is a duration of more than 0.
type lifetime time.Duration

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *lifetime) UnmarshalText(text []byte) error {
	d, err := units.ParseDuration(string(text))
	if err == nil && d <= 0 {
		err = fmt.Errorf("%.40q: want a time above 0, such as 30d or 12h", text)
	}
	*t = lifetime(d)
	return err
}

// pinLsCommand is `meshd pin ls`.
type pinLsCommand struct {
	JSON bool `name:"json" help:"Print the node's response as JSON."`
	adminFlags
}

// Run lists the pins.
func (p *pinLsCommand) Run(ctx context.Context, std cli.Streams) error {
	return show(ctx, std, &p.adminFlags, p.JSON, "/v1/pins", func(w io.Writer, pins []api.Pin) {
		fmt.Fprintln(w, "IMAGE\tHERE\tMISSING\tUNTIL")
		for _, pin := range pins {
			until := "unpinned"
			if !pin.Until.IsZero() {
				until = pin.Until.Local().Format(time.DateTime)
			}
			safetext.Fprintf(w, "%s\t%s\t%d\t%s", pin.Image, units.Rounded(pin.Bytes), pin.Missing, until)
			if pin.Moved {
				fmt.Fprint(w, "\t(the tag has moved: pin it again to get the new image)")
			}
			fmt.Fprintln(w)
		}
	})
}

// unpinCommand is `meshd unpin IMAGE`, which takes back `meshd pin IMAGE`.
type unpinCommand struct {
	Image string `arg:"" help:"Image, named as when it was pinned."`
	adminFlags
}

// Run removes one pin.
func (p *unpinCommand) Run(ctx context.Context) error {
	if err := p.Do(ctx, http.MethodPost, "/v1/unpin", map[string]string{"image": p.Image}, nil); err != nil {
		return fmt.Errorf("unpin %s: %w", p.Image, err)
	}
	return nil
}
