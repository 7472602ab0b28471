package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// Peers can make the node contact an allowed registry (clientsetup.Settings.Allowed). So setup
// allows only registries that root has named, or that it finds in places where only root can
// write. The check of routes also reads the files of other users, but those never allow a
// registry.

// byHand stands in for the client in the record of `meshd setup registry`.
const byHand = "named"

// rootsLoginFiles are the files with the logins of root and of the kubelet. The paths are fixed,
// because sudo may pass on the environment of its caller.
var rootsLoginFiles = []string{
	"/root/" + dockerConfig, "/root/.config/containers/auth.json", "/run/containers/0/auth.json", kubeletLogins,
}

// allowedRecord returns the name of the record with the allowed registries of a client. It is
// separate from the client's own record, because it is written later.
func allowedRecord(client string) string {
	if client == "crio" {
		client = containersRecord
	}
	return client + "-registries"
}

// allowedEdit returns the edit that adds some registries to those of a client and removes others,
// and the registries that result.
func (h host) allowedEdit(client string, add []string, remove func(string) bool) (edit, []string, error) {
	name := allowedRecord(client)
	old, err := h.readRecord(name)
	if err != nil {
		return edit{}, nil, withSudoAdvice(err)
	}
	allowed := slices.DeleteFunc(sortedSet(old.Allowed, add), remove)
	text, _ := json.MarshalIndent(clientsetup.Settings{Allowed: allowed}, "", "  ") // strings always marshal
	e, err := filePart(h.recordFile(name), append(text, '\n')).edit(len(allowed) == 0)
	return e, allowed, err
}

// allowFound allows the registries that a plan's clients use, or removes them with --undo. It runs
// after the other edits, so that a second setup finds the same registries. Pulls do not depend on
// it, so if the record cannot be written, setup only prints a note.
func (c *common) allowFound(w io.Writer, h host, p plan, clients []client) edit {
	if h.userDir != "" || p.isTemporary {
		return edit{}
	}
	remove := func(registry string) bool { return c.Undo || h.dropped.has(registry) }
	e, allowed, err := h.allowedEdit(p.family, h.foundRegistries(p, clients), remove)
	if h.isRootless() && (err != nil || !e.isPermitted()) {
		return edit{} // this is the user's own client
	}
	e.access = h.onlyForNode() // the names are from logins and images that other users cannot see
	if err == nil && !c.DryRun {
		err = e.write()
	}
	switch {
	case err != nil:
		safetext.Fprintf(w, "note: the registries that the node allows are unchanged: %v\n", err)
		return edit{}
	case len(allowed) > 0:
		printAllowed(w, allowed)
		if !exists(h.path(h.dataDir)) {
			safetext.Fprintf(w, "note: only root can read that list, because the node's --data-dir %s does not exist. If the node runs as another user, repeat this command while it runs, with its --data-dir\n", h.dataDir)
		}
	case e.changes():
		fmt.Fprintln(w, "the registries that this setup had allowed are no longer allowed")
	}
	return e
}

func printAllowed(w io.Writer, registries []string) {
	safetext.Fprintf(w, "allowed for preheats, pins and the tag checks of peers: %s\n", strings.Join(registries, ", "))
}

// foundRegistries returns the registries of the flags, of root's logins, and of the settings and
// images of the system's clients.
func (h host) foundRegistries(p plan, clients []client) []string {
	var found []string
	if !h.isRootless() {
		found = readLogins(h.paths(rootsLoginFiles)...).registries()
		for _, c := range clients {
			found = append(found, c.rootsRegistries()...)
		}
	}
	// Clients have settings for Docker Hub even if they never use it. It needs no entry unless the
	// operator has chosen another default registry.
	found = slices.DeleteFunc(found, func(name string) bool { return name == oci.DockerHub })
	found = slices.Concat(found, h.named.list(), p.named)
	return slices.DeleteFunc(found, func(name string) bool { return !h.isRemote(name) || origin.CheckRemote(name) != nil })
}

// registryCommand is `meshd setup registry`.
type registryCommand struct {
	Host     []string `arg:"" placeholder:"HOST" help:"Registries, as in the names of their images: HOST or HOST:PORT."`
	SetupDir string   `env:"MESHD_SETUP_DIR" placeholder:"DIR" help:"The node's --setup-dir setting, if you have changed it."`
	Undo     bool     `help:"Stop allowing the registries."`
	DryRun   bool     `help:"Show the result without changing anything."`
	Root     string   `default:"/" placeholder:"DIR" help:"Directory to treat as the host's root, to prepare a disk image or chroot. Unless it is /, setup does not ask the node."`

	cli.AdminFlags
}

// Run allows the registries, and lets the node try them.
func (c *registryCommand) Run(ctx context.Context, std cli.Streams) error {
	registries, err := c.registries()
	if err != nil {
		return err
	}
	h := host{root: c.Root, setupDir: setupDirOrDefault(c.SetupDir)}
	if c.Undo {
		return c.takeBack(std.Out, h, registries)
	}
	e, _, err := h.allowedEdit(byHand, registries, func(string) bool { return false })
	if err != nil {
		return err
	}
	if err := c.write(e); err != nil {
		return err
	}
	printAllowed(std.Out, registries)
	if !c.DryRun && c.Root == "/" {
		var errs []error
		for _, registry := range registries {
			errs = append(errs, c.try(ctx, std.Out, registry))
		}
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	c.printEnd(std.Out, e.changes())
	return nil
}

// registries returns the checked names of the arguments.
func (c *registryCommand) registries() (registries []string, err error) {
	for _, arg := range c.Host {
		name, path := splitRegistry(arg)
		switch {
		case !isRegistryName(name) || path != "":
			return nil, cli.Usagef("%q: want HOST or HOST:PORT, as in the names of the registry's images", hideSecrets([]byte(arg)))
		case origin.CheckRemote(name) != nil:
			return nil, cli.Usagef("%s is a loopback or link-local address: only the node's setting `registry` can allow that", name)
		}
		registries = append(registries, name)
	}
	return sortedSet(registries), nil
}

// takeBack removes the registries from all records, also from those of the clients.
func (c *registryCommand) takeBack(w io.Writer, h host, registries []string) error {
	changed := false
	for _, client := range []string{byHand, "docker", "containerd", containersRecord} {
		e, _, err := h.allowedEdit(client, nil, func(name string) bool { return slices.Contains(registries, name) })
		if err != nil {
			return err
		}
		if err := c.write(e); err != nil {
			return err
		}
		changed = changed || e.changes()
	}
	if changed {
		safetext.Fprintf(w, "no longer allowed by setup: %s\n", strings.Join(registries, ", "))
	}
	fmt.Fprintln(w, "note: the node still checks tags for peers in a registry from which it already knows public tags (docs/registries.md)")
	fmt.Fprintln(w, "note: the next setup of a client allows a registry again if it finds it in the host's logins, settings or images")
	c.printEnd(w, changed)
	return nil
}

func (c *registryCommand) write(e edit) error {
	if c.DryRun {
		return nil
	}
	if !e.isPermitted() {
		return needsRoot(e.path)
	}
	return e.write()
}

func (c *registryCommand) printEnd(w io.Writer, changed bool) {
	if changed {
		fmt.Fprintln(w, "no restart needed")
	} else {
		fmt.Fprintln(w, "nothing to change")
	}
	if c.DryRun {
		fmt.Fprintln(w, "--dry-run: nothing was written")
	}
}

// try returns an error if the running node does not accept a registry, or cannot read from it.
func (c *registryCommand) try(ctx context.Context, w io.Writer, registry string) error {
	var result doctor.ProbeResult
	err := c.Do(ctx, http.MethodPost, "/v1/doctor/registry", doctor.Probe{Registry: registry}, &result)
	if err != nil {
		safetext.Fprintf(w, "it is not checked whether the node reaches %s: %v\n", registry, err)
		return nil
	}
	return judgeProbe(w, registry, result)
}

// judgeProbe prints the result of try, or returns it as an error.
func judgeProbe(w io.Writer, registry string, result doctor.ProbeResult) error {
	stays := fmt.Sprintf("It stays allowed until you run `%s`", clientsetup.AllowCommand("--undo", registry))
	switch {
	case !result.Allowed && !result.Listed:
		return fmt.Errorf("the running node does not allow %s: give this command the node's --setup-dir", registry)
	case result.Obstacle != doctor.NoObstacle:
		return fmt.Errorf("the node cannot read from %s (%s). If that registry needs a CA, plain HTTP or a proxy, add it to the node's setting `registry` (docs/registries.md). %s",
			registry, strings.Join(strings.Fields(result.Error), " "), stays)
	case result.Status == http.StatusTooManyRequests, result.Status >= http.StatusInternalServerError:
		return fmt.Errorf("the node cannot read from %s now: that registry responds with %d. %s", registry, result.Status, stays)
	case result.Status == http.StatusForbidden:
		safetext.Fprintf(w, "%s responds with 403 for a test image: it may refuse this host, or only hide which images exist. To find out, run `meshd doctor` on another host that has pulled from it\n", registry)
	default:
		safetext.Fprintf(w, "the node reaches %s\n", registry)
	}
	return nil
}
