package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/safetext"
)

// Command is `meshd setup`.
type Command struct {
	Docker       dockerCommand       `cmd:"" help:"Make docker pull through meshd (daemon.json, hosts.toml)."`
	Containerd   containerdCommand   `cmd:"" help:"Make containerd, nerdctl and Kubernetes pull through meshd (hosts.toml, config.toml)."`
	Podman       podmanCommand       `cmd:"" help:"Make podman, buildah and skopeo pull through meshd (registries.conf.d)."`
	Crio         crioCommand         `cmd:"" help:"Make CRI-O pull through meshd (registries.conf.d)."`
	Registry     registryCommand     `cmd:"" help:"Allow a registry on this host's node: for preheats and pins, and to check its tags for other hosts, which they need in an outage."`
	Move         moveCommand         `cmd:"" help:"Move all that setup has written, and podman's logins, from port 65001 to the privileged port 16. The package does that in an upgrade."`
	Certificates certificatesCommand `cmd:"" help:"Update setup's copies of the certificates in certs.d, after you have changed one. The service's timer does that each minute."`
	Routes       routesCommand       `cmd:"" hidden:"" help:"Print the routes of this user's clients for the process that runs under sudo."`
}

// common has the flags that all subcommands of `meshd setup` share, whichever client they set up.
type common struct {
	MirrorAddr  string   `env:"MESHD_MIRROR_ADDR" placeholder:"HOST:PORT" help:"Address at which clients reach the node (default 127.0.0.1:16, or 127.0.0.1:65001 if the running node lacks that port)."`
	MirrorsFrom []string `env:"MESHD_MIRRORS_FROM" sep:";" placeholder:"PATH" help:"The node's --mirrors-from setting, if you have changed it."`
	SetupDir    string   `env:"MESHD_SETUP_DIR" placeholder:"DIR" help:"The node's --setup-dir setting, if you have changed it."`
	CopyProxy   bool     `help:"Let the node use the client's HTTP proxy, with its password."`
	Undo        bool     `help:"Remove what setup added, and preserve changes that others have made since."`
	DryRun      bool     `help:"Show the changes without making them."`
	Check       string   `placeholder:"IMAGE" help:"Test the setup: fail unless a pull of this image would use the mesh. The client requests a made-up image beside it, and setup fetches its manifest and config."`
	Root        string   `default:"/" placeholder:"DIR" help:"Directory to treat as the host's root, to prepare a disk image or chroot. Unless it is /, setup does not check that the node is running."`

	cli.AdminFlags
}

// notes returns the writer for notes to the user about a setup. With --undo it discards them.
func (c *common) notes(std cli.Streams) io.Writer {
	if c.Undo {
		return io.Discard
	}
	return std.Out
}

type containerdCommand struct {
	common
	namedFlags
	Config       string `default:"/etc/containerd/config.toml" placeholder:"FILE" help:"containerd's configuration file. If the running containerd reads another file, setup uses that file (default ${default})."`
	CertsDir     string `placeholder:"DIR" help:"Write hosts.toml in this directory and leave containerd's configuration unchanged. Its config_path must already name the directory."`
	UntilStopped bool   `help:"Keep running, and undo the setup when stopped. This is meant for pods."`
}

// Run sets containerd up.
func (c *containerdCommand) Run(ctx context.Context, std cli.Streams) error {
	h, err := c.findHost(ctx)
	if err != nil {
		return err
	}
	return holdingOutput(std, func(std cli.Streams) error {
		if c.UntilStopped && !c.DryRun && !c.Undo {
			if err := checkPrivilegedPort(ctx, h.local); err != nil {
				return err
			}
			return c.keepUntilStopped(ctx, std, h)
		}
		return c.setUp(ctx, std, h)
	})
}

func (c *containerdCommand) setUp(ctx context.Context, std cli.Streams, h host) error {
	config := c.Config
	if h.root == "/" {
		config = configInUse(daemons.Running("containerd"), c.Config)
		h.containerd1 = daemons.HasContainerd1(ctx)
	}
	newRouter := func(h host) containerdRouter { return newContainerdRouter(ctx, h, config, c.CertsDir) }
	before := newRouter(h)
	h, err := c.withNamed(ctx, std.Out, h, c.namedFlags, h.withLogin(before.dirs...))
	if err != nil {
		return err
	}
	r, err := h.readRecord("containerd")
	if err != nil {
		return err
	}
	if err := r.copyProxy(h, "containerd", before.proxy); err != nil {
		return err
	}
	parts, err := c.parts(h, config, c.notes(std))
	if err != nil {
		return err
	}
	h.named.printPrice(std.Out, "containerd")
	return c.apply(ctx, std, h, plan{
		parts: append(parts, h.recordPart("containerd", r)), family: "containerd", isTemporary: c.UntilStopped,
		clients: func(h host) []client { return containerdClients(ctx, h, newRouter(h)) },
	})
}

// parts returns the parts for containerd, which reads the file config.
func (c *containerdCommand) parts(h host, config string, notes io.Writer) ([]part, error) {
	if h.isIPv6() {
		safetext.Fprintf(notes, "note: containerd 1 cannot read the address %s in hosts.toml and ignores the mirror: give it a name or an IPv4 address as --mirror-addr\n", h.addr)
	}
	if c.CertsDir != "" {
		return hostsParts(h, []string{c.CertsDir}), h.checkNewFolders(h.path(c.CertsDir))
	}
	if config != c.Config {
		safetext.Fprintf(notes, "note: the running containerd reads %[1]s, not %[2]s. Unless a program generates that file, run setup with --config %[1]s\n", config, c.Config)
	}
	return containerd(h, c.Config, notes)
}

type registriesFlags struct {
	Registry []string `sep:"," default:"docker.io,ghcr.io,quay.io,registry.k8s.io" placeholder:"HOST" help:"Registries to pull from through meshd. May be repeated (default ${default})."`
	Override []string `sep:"," placeholder:"HOST" help:"Registry that registries.conf configures already, for example as insecure or with a mirror. Setup overrides that entry with a copy that has meshd in it. May be repeated."`
	Insecure []string `sep:"," placeholder:"HOST" help:"Let the node reach this registry or mirror with an unchecked certificate, or else without TLS, until --undo. It is needed if only a user's own registries.conf says insecure. May be repeated."`
}

// named returns the registries of the flags. If --registry has all its default registries, named
// leaves those out, because the default does not show which of them the host uses.
func (f registriesFlags) named() []string {
	named := registriesOf(f.Registry)
	if hasDefault := slices.Equal(sortedSet(named, wellKnown), named); hasDefault {
		named = withoutWellKnown(named)
	}
	return append(named, registriesOf(f.Override)...)
}

func withoutWellKnown(registries []string) []string {
	return slices.DeleteFunc(registries, func(name string) bool { return slices.Contains(wellKnown, name) })
}

type podmanCommand struct {
	common
	registriesFlags
	User bool `help:"Change only this user's settings, in ~/.config/containers. A user who has a registries.conf there needs that."`
}

// Run sets podman, buildah and skopeo up.
func (c *podmanCommand) Run(ctx context.Context, std cli.Streams) error {
	h, err := c.findHost(ctx)
	if err != nil {
		return err
	}
	if c.User {
		h = h.forUser()
	}
	p := plan{family: "podman", clients: func(h host) []client { return podmanClients(ctx, h) }}
	err = holdingOutput(std, func(std cli.Streams) error { return c.registries(ctx, std, h, c.registriesFlags, "", p) })
	if errors.As(err, new(needsRootError)) && !c.User {
		return fmt.Errorf("%w. To change only your own podman, add --user instead", err)
	}
	return err
}

type crioCommand struct {
	common
	registriesFlags
}

// Run sets CRI-O up.
func (c *crioCommand) Run(ctx context.Context, std cli.Streams) error {
	h, err := c.findHost(ctx)
	if err != nil {
		return err
	}
	p := plan{family: "crio", clients: func(h host) []client { return []client{crioClient(ctx, h)} }}
	return holdingOutput(std, func(std cli.Streams) error {
		return c.registries(ctx, std, h, c.registriesFlags, "systemctl reload crio", p)
	})
}

// registries adds the parts for podman and CRI-O to a plan, and applies it.
func (c *common) registries(ctx context.Context, std cli.Streams, h host, f registriesFlags, reload string, p plan) error {
	if h.userDir != "" && (c.CopyProxy || len(f.Insecure) > 0) {
		return cli.Usagef("--copy-proxy and --insecure change settings of the node, so they do not work with --user")
	}
	r, err := h.readRecord(containersRecord)
	if err != nil && h.userDir == "" {
		return err
	}
	if err := r.copyProxy(h, p.family, containersProxy(ctx, h, p.family)); err != nil {
		return err
	}
	parts, insecure, err := registries(h, f, reload, c.notes(std))
	if err != nil {
		return err
	}
	p.parts = parts
	p.named = f.named()
	if !c.Undo && !h.podmanNamesAddress() {
		p.prepare = func() error { h.copyLogins(std.Out); return nil }
	}
	if h.userDir == "" {
		r.NamedInsecure = sortedSet(r.NamedInsecure, registriesOf(f.Insecure))
		r.Insecure = sortedSet(insecure, r.NamedInsecure)
		p.parts = append(p.parts, h.recordPart(containersRecord, r))
	} else if unknown := r.unknownInsecure(insecure); len(unknown) > 0 {
		safetext.Fprintf(c.notes(std), "note: the node may need root's permission to read without verified TLS: %s\n",
			newSystemRouter(ctx, h, p.family).allowInsecureCommand(unknown))
	}
	return c.apply(ctx, std, h, p)
}
