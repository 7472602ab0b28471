package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/internal/unpack"
)

// Command is `meshd setup`.
type Command struct {
	Docker     dockerCommand     `cmd:"" help:"Make docker pull through meshd (daemon.json, hosts.toml)."`
	Containerd containerdCommand `cmd:"" help:"Make containerd, nerdctl and Kubernetes pull through meshd (hosts.toml, config.toml)."`
	Podman     podmanCommand     `cmd:"" help:"Make podman, buildah and skopeo pull through meshd (registries.conf.d)."`
	Crio       crioCommand       `cmd:"" help:"Make CRI-O pull through meshd (registries.conf.d)."`
}

// common has the flags that all subcommands of `meshd setup` share, whichever client they set up.
type common struct {
	MirrorAddr  string   `env:"MESHD_MIRROR_ADDR" default:"${mirror_addr}" placeholder:"HOST:PORT" help:"Mirror address of the node (default ${default})."`
	MirrorsFrom []string `env:"MESHD_MIRRORS_FROM" sep:";" placeholder:"PATH" help:"The node's --mirrors-from setting, if you have changed it."`
	Undo        bool     `help:"Remove what setup added, and preserve changes that others have made since."`
	DryRun      bool     `help:"Show the changes without making them."`
	Check       string   `placeholder:"IMAGE" help:"Test the setup by fetching the manifest and config of this public image through the node."`
	Root        string   `default:"/" placeholder:"DIR" help:"Directory to treat as the host's root, to prepare a disk image or chroot. Unless it is /, setup does not check that the node is running."`
}

// host is the machine whose clients are set up, and the node on it.
type host struct {
	root  string
	addr  string // of the mirror, for clients on the machine
	local string // of the mirror, for meshd itself

	mirrorsFrom []string // where the node looks for other mirrors
	referrers   bool     // the client can ask the mirror for the referrers of an image
	containerd1 bool     // the installed containerd has version 1
}

func (c common) host() (host, error) {
	name, port, err := net.SplitHostPort(c.MirrorAddr)
	if err != nil || port == "" {
		return host{}, cli.Usagef("--mirror-addr %q is not HOST:PORT", c.MirrorAddr)
	}
	if ip := net.ParseIP(name); name == "" || ip != nil && ip.IsUnspecified() {
		name = "127.0.0.1"
	}
	addr := net.JoinHostPort(name, port)
	if len(c.MirrorsFrom) == 0 {
		c.MirrorsFrom = hostmirrors.DefaultPaths()
	}
	return host{root: c.Root, addr: addr, local: addr, mirrorsFrom: c.MirrorsFrom}, nil
}

// notes returns the writer for notes to the user about a setup. With --undo it discards them.
func (c common) notes(std cli.Streams) io.Writer {
	if c.Undo {
		return io.Discard
	}
	return std.Out
}

func (h host) path(p string) string { return filepath.Join(h.root, p) }
func (h host) url() string          { return "http://" + h.addr }
func (h host) isIPv6() bool         { return strings.HasPrefix(h.addr, "[") }

type dockerCommand struct{ common }

// Run sets docker up.
func (c *dockerCommand) Run(ctx context.Context, std cli.Streams) error {
	h, err := c.host()
	if err != nil {
		return err
	}
	if os.Geteuid() != 0 && h.root == "/" && !c.Undo && !sharesNetwork(os.Getenv("XDG_RUNTIME_DIR")) {
		if h, err = h.forRootless(); err != nil {
			return err
		}
	}
	var daemon daemons.Docker
	if h.root == "/" {
		daemon = daemons.AskDocker(ctx)
	}
	parts, cl := docker(h, daemon, c.notes(std)), &dockerClient
	if parts[0].unwanted && !daemon.ClassicStore {
		cl = nil // meshd is not in daemon.json, and docker info does not show hosts.toml
	}
	return c.apply(ctx, std, h, parts, nil, cl)
}

type containerdCommand struct {
	common
	Config       string `default:"/etc/containerd/config.toml" placeholder:"FILE" help:"containerd's configuration file. If the running containerd reads another file, setup uses that file (default ${default})."`
	CertsDir     string `placeholder:"DIR" help:"Write hosts.toml in this directory and leave containerd's configuration unchanged. Its config_path must already name the directory."`
	UntilStopped bool   `help:"Keep running, and undo the setup when stopped. This is meant for pods."`
}

// Run sets containerd up.
func (c *containerdCommand) Run(ctx context.Context, std cli.Streams) error {
	h, err := c.host()
	if err != nil {
		return err
	}
	if c.UntilStopped && !c.DryRun && !c.Undo {
		return c.keepUntilStopped(ctx, std, h)
	}
	return c.setUp(ctx, std, h)
}

func (c *containerdCommand) setUp(ctx context.Context, std cli.Streams, h host) error {
	if h.isIPv6() {
		fmt.Fprintf(c.notes(std), "note: containerd 1 cannot read the address %s in hosts.toml and ignores the mirror: give it a name or an IPv4 address as --mirror-addr\n", h.addr)
	}
	config := c.Config
	if h.root == "/" {
		config = configInUse(daemons.Running("containerd"), c.Config)
		h.containerd1 = daemons.HasContainerd1(ctx)
	}
	cl := containerdClient
	if config != defaultContainerdConfig {
		cl.command = []string{"containerd", "--config", config, "config", "dump"}
	}
	if c.CertsDir != "" {
		warnOverrides(h, []string{h.path(c.CertsDir)}, c.notes(std))
		return c.apply(ctx, std, h, hostsParts(h, []string{c.CertsDir}), nil, &cl)
	}
	if config != c.Config {
		fmt.Fprintf(c.notes(std), "note: the running containerd reads %[1]s, not %[2]s. Unless a program generates that file, run setup with --config %[1]s\n", config, c.Config)
	}
	parts, err := containerd(h, c.Config, c.notes(std))
	return c.apply(ctx, std, h, parts, err, &cl)
}

type registriesFlags struct {
	Registry []string `sep:"," default:"docker.io,ghcr.io,quay.io,registry.k8s.io" placeholder:"HOST" help:"Registries to pull from through meshd. May be repeated (default ${default})."`
}

type podmanCommand struct {
	common
	registriesFlags
}

// Run sets podman, buildah and skopeo up.
func (c *podmanCommand) Run(ctx context.Context, std cli.Streams) error {
	return c.registries(ctx, std, c.Registry, "", &podmanClient)
}

type crioCommand struct {
	common
	registriesFlags
}

// Run sets CRI-O up.
func (c *crioCommand) Run(ctx context.Context, std cli.Streams) error {
	return c.registries(ctx, std, c.Registry, "systemctl reload crio", nil)
}

func (c common) registries(ctx context.Context, std cli.Streams, names []string, reload string, cl *client) error {
	h, err := c.host()
	if err != nil {
		return err
	}
	parts, err := registries(h, names, reload, c.notes(std))
	return c.apply(ctx, std, h, parts, err, cl)
}

// apply computes all edits, shows them, writes them, prints what is left to do, and checks the
// node and the client. parts and err are the results of the client's own function, such as docker.
// cl is nil for a client that cannot be asked.
func (c common) apply(ctx context.Context, std cli.Streams, h host, parts []part, err error, cl *client) error {
	if err != nil {
		return err
	}
	edits, err := c.edits(parts)
	if err != nil {
		return err
	}
	for _, e := range edits {
		if err := c.makeEdit(std, e); err != nil {
			return err
		}
	}
	printNextStep(std, edits)
	if advice := unpack.Advice(h.root); advice != "" && !c.Undo {
		fmt.Fprintf(std.Out, "note: %s\n", advice)
	}
	if c.DryRun {
		fmt.Fprintln(std.Out, "--dry-run: nothing was written")
	}
	if c.DryRun || c.Undo || h.root != "/" && c.Check == "" {
		return nil
	}
	if cl != nil && h.root == "/" {
		cl.check(ctx, h, std.Out)
	}
	return c.checkNode(ctx, std, h)
}

// makeEdit shows an edit and, without --dry-run, writes it.
func (c common) makeEdit(std cli.Streams, e edit) error {
	if e.note != "" {
		fmt.Fprintf(std.Out, "note: %s\n", e.note)
	}
	if e.changes() {
		if _, err := std.Out.Write(e.diff()); err != nil {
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
		fmt.Fprintf(std.Out, "backup of the old file: %s\n", e.path+backupSuffix)
	}
	return nil
}

// printNextStep prints what the user has to do for the edits to take effect.
func printNextStep(std cli.Streams, edits []edit) {
	changed := false
	var reload []string
	for _, e := range edits {
		changed = changed || e.changes()
		if e.changes() && e.reload != "" && !slices.Contains(reload, e.reload) {
			reload = append(reload, e.reload)
		}
	}
	switch {
	case !changed:
		fmt.Fprintln(std.Out, "nothing to change")
	case len(reload) == 0:
		fmt.Fprintln(std.Out, "no restart needed")
	}
	for _, command := range reload {
		fmt.Fprintf(std.Out, "then: %s\n", command)
	}
}

func (c common) edits(parts []part) ([]edit, error) {
	var edits []edit
	var errs []error
	for _, p := range parts {
		compute := p.install
		if c.Undo || p.unwanted {
			compute = p.undo
		}
		e, err := compute()
		edits, errs = append(edits, e), append(errs, err)
	}
	return edits, errors.Join(errs...)
}

// checkNode checks that the mirror answers and, with --check, that images can be pulled through
// it.
func (c common) checkNode(ctx context.Context, std cli.Streams, h host) error {
	if err := h.checkMirror(ctx); err != nil {
		return err
	}
	fmt.Fprintf(std.Out, "the mirror on %s answers\n", h.local)
	if c.Check == "" {
		return nil
	}
	if err := h.checkPull(ctx, c.Check); err != nil {
		return err
	}
	fmt.Fprintf(std.Out, "a pull of %s passes through it\n", c.Check)
	return nil
}
