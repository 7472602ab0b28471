package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/admin/catalog"
)

type cacheCommands struct {
	Ls cacheLsCommand `cmd:"" name:"ls" help:"List images and files on this node, or its blobs."`
	Rm cacheRmCommand `cmd:"" name:"rm" help:"Remove images or blobs from this node's disk, unless they are in use or pinned."`
}

// cacheLsCommand is `meshd cache ls`, which lists what the node has on its disk.
type cacheLsCommand struct {
	Blobs bool `help:"List blobs, and the image that each belongs to."`
	JSON  bool `name:"json" help:"Print everything as JSON."`
	adminFlags
}

// Run lists the images or blobs.
func (p *cacheLsCommand) Run(ctx context.Context, std cli.Streams) error {
	path, print := "/v1/cache", printBlobs
	if !p.Blobs {
		print = printImages
	}
	if !p.Blobs && !p.JSON {
		path += "?blobs=false"
	}
	return show(ctx, std, &p.adminFlags, p.JSON, path, print)
}

// printImages prints a table of images, a table of plain files, and the number of blobs that
// belong to no known image or file.
func printImages(w io.Writer, cache catalog.Catalog) {
	if len(cache.Images) > 0 || len(cache.Files) == 0 {
		fmt.Fprintln(w, "IMAGE\tPLATFORM\tHERE\tBLOBS\tMISSING\tBY")
	}
	for _, i := range cache.Images {
		safetext.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%s\n", shortImage(i.Image), platformsText(i.Platforms), units.Rounded(i.Bytes), i.Blobs, i.Missing, i.Source)
	}
	if len(cache.Files) > 0 {
		if len(cache.Images) > 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintln(w, "FILE\tSIZE\tHERE")
		for _, f := range cache.Files {
			safetext.Fprintf(w, "%s\t%s\t%s\n", cmp.Or(f.URL, shortDigest(f.Name.String())), units.Rounded(f.Size), units.Rounded(f.Bytes))
		}
	}
	if n := cache.Unnamed; n.Blobs > 0 {
		safetext.Fprintf(w, "\nThere are %d more blobs (%s) without a known name: meshd cache ls --blobs lists all.\n", n.Blobs, units.Rounded(n.Bytes))
	}
	if cache.Partial {
		fmt.Fprintln(w, "\nThis node has too many images for one list: some names are missing.")
	}
}

func printBlobs(w io.Writer, cache catalog.Catalog) {
	fmt.Fprintln(w, "BLOB\tSIZE\tHERE\tPRIVATE\tPINNED\tKIND\tOF")
	for _, b := range cache.Blobs {
		of := "-"
		if b.Of != "" {
			of = shortImage(b.Of)
		}
		if b.Images > 1 {
			of += fmt.Sprintf(" and %d more", b.Images-1)
		}
		safetext.Fprintf(w, "%s\t%s\t%s\t%t\t%t\t%s\t%s\n",
			cmp.Or(b.Digest.String(), hiddenDigest), units.Rounded(b.Size), units.Rounded(b.Bytes), b.Private, b.Pinned, cmp.Or(b.Kind, "-"), of)
	}
	if cache.LeftOut > 0 {
		safetext.Fprintf(w, "\n%d more blobs are not shown.\n", cache.LeftOut)
	}
}

// shortImage returns the name of an image with its digest shortened, as shortDigest does.
func shortImage(image string) string {
	name, sum, ok := strings.Cut(image, "@")
	if !ok {
		return shortDigest(image)
	}
	return name + "@" + shortDigest(sum)
}

// hiddenDigest is printed in place of a digest that the node shows only with the admin token.
const hiddenDigest = "(needs sudo)"

// shortDigest shortens a digest to its first digits. Names of plain files all begin with the same
// digits, so of those it keeps the last ones. Other text is unchanged.
func shortDigest(s string) string {
	const most = 12
	d, err := digest.Parse(s)
	switch {
	case s == "":
		return hiddenDigest
	case err != nil:
		return s
	case store.IsFile(d):
		return "file " + d.Encoded()[len(d.Encoded())-most:]
	}
	return d.Algorithm().String() + ":" + d.Encoded()[:most]
}

// platformsText returns the platforms of an image as text for a table. It cuts a long list to its
// first entries and the number of the others.
func platformsText(list []string) string {
	const most = 2
	switch {
	case len(list) == 0:
		return "-"
	case len(list) > most+1:
		return fmt.Sprintf("%s +%d", strings.Join(list[:most], ","), len(list)-most)
	}
	return strings.Join(list, ",")
}

// cacheRmCommand is `meshd cache rm IMAGE|DIGEST...`, which removes images and blobs from the node's
// disk.
type cacheRmCommand struct {
	What []string `arg:"" name:"image" help:"Images, named as for docker pull, or blob digests from 'meshd cache ls --blobs'."`
	adminFlags
}

// Run removes the images and blobs. It continues after an error.
func (p *cacheRmCommand) Run(ctx context.Context, std cli.Streams) error {
	var errs []error
	for _, what := range p.What {
		var err error
		if store.CheckName(digest.Digest(what)) == nil {
			err = p.Do(ctx, http.MethodDelete, "/v1/cache/"+url.PathEscape(what), nil, nil)
		} else {
			err = p.removeImage(ctx, std, what)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("remove %s: %w", what, err))
		}
	}
	return errors.Join(errs...)
}

// removeImage removes an image, and prints what is gone and what stays.
func (p *cacheRmCommand) removeImage(ctx context.Context, std cli.Streams, image string) error {
	var r api.Removed
	if err := p.Do(ctx, http.MethodDelete, "/v1/cache?image="+url.QueryEscape(image), nil, &r); err != nil {
		return err
	}
	safetext.Fprintf(std.Out, "removed %s: %d blobs, %s\n", r.Image, r.Blobs, units.Rounded(r.Bytes))
	if r.Shared > 0 {
		safetext.Fprintf(std.Out, "blobs that stay, because other images have them too: %d\n", r.Shared)
	}
	if r.InUse > 0 {
		safetext.Fprintf(std.Out, "blobs that stay, because they are in use or pinned: %d (try again later)\n", r.InUse)
	}
	return nil
}
