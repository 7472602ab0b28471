package setup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/runtimes/unpack"
	"github.com/meshd-project/meshd/internal/safetext"
)

// plan is what setup does for one client.
type plan struct {
	parts   []part
	prepare func() error // runs before the first file is written; may be nil
	family  string       // see findClients
	clients func(host) []client

	named       []string // registries of the flags, besides host.named
	isTemporary bool     // the setup lasts as long as a pod, which cannot tell the node anything
}

// apply computes all edits, shows them, writes them, and allows the clients' registries. Then it
// lets the clients prove which way pulls take, prints the result and what is left to do, and
// checks the node.
func (c *common) apply(ctx context.Context, std cli.Streams, h host, p plan) error {
	edits, err := c.edits(p.parts)
	if err != nil {
		return err
	}
	if err := c.checkPermission(std, edits); err != nil {
		return err
	}
	if p.prepare != nil && !c.DryRun {
		if err := p.prepare(); err != nil {
			return err
		}
	}
	for _, e := range edits {
		if err := c.makeEdit(std, e); err != nil {
			return err
		}
	}
	if c.Undo {
		edits = append(edits, c.allowFound(std.Out, h, p, nil))
		c.printNextStep(std, edits, nil)
		return nil
	}
	if c.DryRun {
		h.files = filesAfter(edits)
	}
	h.reloads = reloadsOf(edits)
	h.warnOfPlainPort(std.Out)
	clients := p.clients(h)
	edits = append(edits, c.allowFound(std.Out, h, p, clients))
	routes := c.probe(ctx, h, withCallersRoutes(ctx, h, clients, p.family, ""))
	printRoutes(std.Out, routes)
	if advice := unpack.Advice(h.root); advice != "" {
		safetext.Fprintf(std.Out, "note: %s\n", advice)
	}
	c.printNextStep(std, edits, routes)
	if err := h.failureOf(routes); err != nil {
		return err
	}
	if c.DryRun || h.root != "/" && c.Check == "" {
		return nil
	}
	if err := h.checkMirror(ctx); err != nil {
		return err
	}
	safetext.Fprintf(std.Out, "the mirror on %s answers\n", h.local)
	printClients(std.Out, routes)
	if c.Check == "" {
		return nil
	}
	return c.checkPull(ctx, std.Out, h, clients, p.family)
}

// probe lets the node try the registries of the routes, if it runs.
func (c *common) probe(ctx context.Context, h host, routes []Route) []Route {
	if h.root != "/" || c.DryRun {
		return routes
	}
	if node, ok := hostOfNode(ctx, &c.AdminFlags); ok && node.isNode(h.addr) {
		probeAll(ctx, &c.AdminFlags, routes)
	}
	return routes
}

// failureOf returns an error if the setup does not do what its flags have asked for.
func (h host) failureOf(routes []Route) error {
	for _, r := range routes {
		switch {
		case r.PublicWay == Fail:
			return fmt.Errorf("pulls from %s fail with meshd as docker's proxy. Fix that before you restart docker, or run setup with --undo", r.Registry)
		case r.refused && h.named[r.Registry] != "":
			return fmt.Errorf("%s refuses the login of --credentials: run setup again with a valid one", r.Registry)
		}
	}
	return nil
}

// makeEdit shows an edit and, without --dry-run, writes it.
func (c *common) makeEdit(std cli.Streams, e edit) error {
	if e.note != "" {
		safetext.Fprintf(std.Out, "note: %s\n", e.note)
	}
	if e.changes() {
		if _, err := exact(std.Out).Write(e.diff()); err != nil {
			return err
		}
	}
	if c.DryRun {
		return nil
	}
	if err := e.write(); err != nil {
		return err
	}
	if e.backup && e.old != nil {
		safetext.Fprintf(std.Out, "backup of the old file: %s\n", e.path+backupSuffix)
	}
	return nil
}

// printNextStep prints what the user has to do for the edits to take effect.
func (c *common) printNextStep(std cli.Streams, edits []edit, routes []Route) {
	reloads := reloadsOf(edits)
	waits := len(reloads) > 0
	for _, r := range routes {
		if r.Variant != serviceVariant || r.PublicWay != AfterReload {
			continue
		}
		waits = true
		if r.Command != "" && r.User == "" && !slices.Contains(reloads, r.Command) {
			reloads = append(reloads, r.Command)
		}
	}
	switch {
	case !slices.ContainsFunc(edits, edit.changes):
		fmt.Fprintln(std.Out, "nothing to change")
	case !waits:
		fmt.Fprintln(std.Out, "no restart needed")
	}
	for _, command := range reloads {
		safetext.Fprintf(std.Out, "then: %s\n", command)
	}
	if c.DryRun {
		fmt.Fprintln(std.Out, "--dry-run: nothing was written")
	}
}

// reloadsOf returns the commands that make clients read the changed files.
func reloadsOf(edits []edit) (commands []string) {
	for _, e := range edits {
		if e.changes() && e.reload != "" && !slices.Contains(commands, e.reload) {
			commands = append(commands, e.reload)
		}
	}
	if slices.Contains(commands, restartWithDropIn) {
		return []string{restartWithDropIn} // it makes a reload needless
	}
	return commands
}

// edits returns the edits of some parts, and of the copies of certificates that they need.
func (c *common) edits(parts []part) ([]edit, error) {
	var edits []edit
	var errs []error
	for _, p := range parts {
		e, err := p.edit(c.Undo)
		errs = append(errs, err)
		if err == nil && filepath.Base(p.path) == hostsFile {
			edits = append(edits, withCopies(e)...)
		} else {
			edits = append(edits, e)
		}
	}
	return edits, errors.Join(errs...)
}
