package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/textfile"
)

type dockerCommand struct {
	common
	namedFlags
	Proxy bool `help:"Make the node docker's proxy for --registry, so that each user pulls with their own login. It works with both image stores, but needs a restart of docker, and pulls fail while meshd is stopped."`
}

// Run sets docker up.
func (c *dockerCommand) Run(ctx context.Context, std cli.Streams) error {
	h, err := c.findHost(ctx)
	if err != nil {
		return err
	}
	var daemon daemons.Docker
	if h.root == "/" {
		daemon = daemons.AskDocker(ctx)
	}
	if h.isRootless() {
		if err := h.checkRootless(daemon, c.notes(std)); err != nil && !c.Undo {
			return err
		}
		if c.Undo && daemon.Network == daemons.NoNetwork {
			fmt.Fprintln(std.Out, "note: run this command with sudo for the system's docker. Without sudo, it undoes only the setup of a rootless docker")
		}
		h = h.forRootless(daemon.Network)
	}
	return c.setUp(ctx, std, h, daemon)
}

// checkFlags returns an error if the flags ask for something that this docker cannot do.
func (c *dockerCommand) checkFlags(h host, daemon daemons.Docker) error {
	switch {
	case c.Undo:
	case c.Proxy && c.Credentials != "":
		return cli.Usagef("choose either --proxy or --credentials: through the proxy, each user pulls with their own login")
	case c.Proxy && len(c.Registry) == 0:
		return cli.Usagef("--proxy needs --registry HOST")
	case (c.Proxy || c.CopyProxy) && h.isRootless():
		return cli.Usagef("--proxy and --copy-proxy change settings of the node, so they work only for root's docker")
	case c.Proxy && !h.isLoopback():
		return cli.Usagef("--proxy needs a --mirror-addr on loopback, because the node is a full proxy only for such clients")
	case c.Credentials != "" && daemon.ClassicStore && h.isRootless():
		return errors.New("this docker has the classic image store, which reads no login from hosts.toml")
	case c.Credentials != "" && daemon.ClassicStore:
		return fmt.Errorf("this docker has the classic image store, which reads no login from hosts.toml. Use: %s",
			h.command("docker", "--proxy", "--registry", c.Registry[0]))
	}
	return nil
}

func (c *dockerCommand) setUp(ctx context.Context, std cli.Streams, h host, daemon daemons.Docker) error {
	if err := c.checkFlags(h, daemon); err != nil {
		return err
	}
	installs := dockerInstalls(h, os.Geteuid())
	inUse := installOf(installs, daemon)
	old, err := inUse.readRecord(h)
	if err != nil {
		return err
	}
	h, err = c.withNamed(ctx, std.Out, h, c.namedFlags, append(h.withLogin(inUse.certs), old.Proxied...))
	if err != nil {
		return err
	}
	if hostOf(h.addr) == hostLoopback {
		if err := h.sealLogins(ctx); err != nil {
			return err
		}
	}
	notes := c.notes(std)
	if daemon.Installed != "" && daemon.Version == "" {
		fmt.Fprintln(notes, "note: docker does not respond. If dockerd has flags for mirrors or insecure registries, or a proxy, run setup again while it runs")
	}
	d := newDockerSetup(h, inUse, daemon)
	r, err := c.nextRecord(d, old)
	if err != nil {
		return err
	}
	parts, err := d.parts(old, r, notes)
	if err != nil {
		return err
	}
	for _, other := range installs {
		if other != inUse {
			parts = append(parts, newDockerSetup(h, other, daemon).mirrorParts(record{}, record{}, layer{}, notes)...)
		}
	}
	printDockerPrice(std.Out, h, old, r)
	if daemon.HasBuilt() && c.changesWithoutRestart(parts, inUse) {
		defer safetext.Fprintf(std.Out, "note: builds need a restart of docker, which stops running containers: %s. "+
			"Until then they keep their old route to the repositories that they have been using\n", inUse.restart)
	}
	p := plan{parts: parts, family: "docker", clients: func(h host) []client { return []client{dockerClient(ctx, h, inUse, daemon)} }}
	if hub := slices.Contains(r.Proxied, oci.DockerHub); hub || slices.Contains(old.Proxied, oci.DockerHub) {
		fmt.Fprintln(notes, "note: for Docker Hub, docker needs the node's CA in the system's store, which all programs trust")
		ca := caInstall{caDir: caDir{h.path(h.dataDir)}, System: true, Undo: !hub, Root: h.root}
		p.prepare = func() error { return ca.Run(ctx, std) }
	}
	return c.apply(ctx, std, h, p)
}

// changesWithoutRestart reports whether setup changes a file, and does not ask for a restart.
func (c *dockerCommand) changesWithoutRestart(parts []part, install dockerInstall) bool {
	edits, err := c.edits(parts)
	reloads := reloadsOf(edits)
	restarts := slices.Contains(reloads, install.restart) || slices.Contains(reloads, restartWithDropIn)
	return err == nil && !restarts && slices.ContainsFunc(edits, edit.changes)
}

func printDockerPrice(w io.Writer, h host, old, r record) {
	h.named.printPrice(w, "docker")
	switch {
	case len(old.Proxied) == 0 && len(r.Proxied) > 0:
		fmt.Fprintln(w, "note: docker needs a restart, and from then on its pulls and pushes work only while meshd runs")
	case len(old.Proxied) > 0 && len(r.Proxied) == 0:
		fmt.Fprintln(w, "note: docker keeps meshd as its proxy until its restart, so its pulls may fail until then")
	}
}

// readRecord returns the record of the last setup. A rootless docker has none.
func (d dockerInstall) readRecord(h host) (record, error) {
	if d.rootless {
		return record{}, nil
	}
	return h.readRecord("docker")
}

// nextRecord returns what the node has to know after this setup.
func (c *dockerCommand) nextRecord(d dockerSetup, old record) (r record, err error) {
	if c.Undo {
		return r, nil
	}
	r.Proxied = slices.DeleteFunc(slices.Clone(old.Proxied), func(registry string) bool {
		return d.named[registry] != "" || d.dropped.has(registry)
	})
	if c.Proxy && len(old.Proxied) == 0 && d.isOwnProxy(d.daemon.EnvProxy.HTTPS) {
		return r, errors.New("the running dockerd has meshd as its HTTPS_PROXY, which hides any proxy that it needs. " +
			"Remove that setting if it is yours, and first run: " + restartWithDropIn)
	}
	if c.Proxy {
		r.Proxied = sortedSet(r.Proxied, d.named.list())
	}
	for _, registry := range sortedSet(registriesIn(d.install.certs), d.named.list()) {
		inMesh := slices.Contains(r.Proxied, registry) || d.hostsOf(d.install.certs, registry).isWanted(d.host)
		if inMesh && d.settings.isInsecure(registry) {
			r.Insecure = append(r.Insecure, registry)
		}
	}
	if len(r.Proxied) > 0 {
		r.FormerProxies = d.formerProxies(old)
	}
	if len(r.Proxied) > 0 || old.Proxy.IsSet() {
		r.Proxy = d.companyProxy(old)
	}
	err = r.copyProxy(d.host, "docker", d.companyProxy(old))
	return r, err
}

// dockerSetup is one installation of docker on a host.
type dockerSetup struct {
	host
	install  dockerInstall
	daemon   daemons.Docker
	settings dockerSettings
}

func newDockerSetup(h host, install dockerInstall, daemon daemons.Docker) dockerSetup {
	h.referrers = daemon.KnowsReferrers()
	return dockerSetup{h, install, daemon, install.settings(h.files, daemon)}
}

// mirrors returns dockerd's mirrors of docker.io.
func (d dockerSetup) mirrors() []hostmirrors.Mirror {
	return d.settings.List(filepath.Dir(d.install.certs))
}

// parts returns all parts of the change from the old record to the new one. The record exists
// before docker depends on it, and until docker no longer does.
func (d dockerSetup) parts(old, r record, notes io.Writer) ([]part, error) {
	if err := d.checkNewFolders(d.install.certs); err != nil {
		return nil, err
	}
	place, err := d.proxyPlace(r)
	if err != nil {
		return nil, err
	}
	parts := d.mirrorParts(old, r, d.proxiesLayer(old, r, place), notes)
	if d.install.rootless {
		return parts, nil
	}
	parts = append(parts, d.dropInPart(r, place))
	recordPart := []part{d.recordPart("docker", r)}
	if len(r.Proxied) == 0 {
		return slices.Concat(parts, d.caParts(old, r), recordPart), nil
	}
	return slices.Concat(recordPart, d.caParts(old, r), parts), nil
}

// mirrorParts add the mirror to certs.d for all registries, and to daemon.json if docker needs it
// there for images of docker.io.
func (d dockerSetup) mirrorParts(old, r record, proxies layer, notes io.Writer) []part {
	path := d.install.daemon
	at := positionInDaemon(d.host, path)
	p := d.daemonPart(at)
	p.layer = proxies
	if d.settings.elsewhere == "" {
		p.unwanted = !at.last && d.hostsFilesSuffice(r)
		return append([]part{p}, d.hostsParts(old, r, at, !p.unwanted, notes)...)
	}
	p.unwanted = true
	listed := slices.ContainsFunc(d.mirrors(), d.isMeshd)
	if !listed {
		safetext.Fprintf(notes, "note: dockerd has %s, so setup adds no mirror to %s. Make %s the first mirror where dockerd gets its mirrors from\n", d.settings.elsewhere, path, d.url())
	}
	return append([]part{p}, d.hostsParts(old, r, position{}, listed, notes)...)
}

// daemonPart returns the part that adds the mirror to daemon.json. It replaces the address with the
// node's other port if that is from setup. For a rootless docker, it also replaces the address
// that meshd has in the other network.
func (d dockerSetup) daemonPart(at position) part {
	path := d.install.daemon
	var former []string
	if d.install.rootless {
		former = d.formerURLs()
	}
	add := func(text []byte) ([]byte, error) {
		text, err := removeMirrors(path, text, former)
		if err != nil {
			return nil, err
		}
		if d.hasOtherPort(path, text) {
			return d.moveMirror(path, text)
		}
		return addMirror(path, text, d.url(), at.last)
	}
	remove := func(text []byte) ([]byte, error) { return removeMirrors(path, text, slices.Concat(former, d.urls())) }
	return part{
		path: path, reload: d.install.reload, reloadAfterUndo: d.install.restart, unmarked: true, note: at.note,
		add: orUTF16(path, add), remove: orUTF16(path, remove),
	}
}

// daemonText returns the content of a daemon.json as UTF-8.
func daemonText(path string) []byte {
	data, _ := readFile(path) // the edit reports errors
	text, _ := textfile.Decode(data)
	return text
}

// positionInDaemon returns where meshd belongs in a daemon.json. Setup does not move an existing
// entry there, because it cannot tell its own entry from the user's.
func positionInDaemon(h host, path string) position {
	list := listInDaemon(path, daemonText(path))
	at := h.positionIn(list)
	switch i := slices.IndexFunc(list.mirrors, func(m hostmirrors.Mirror) bool { return slices.Contains(h.urls(), m.URL) }); {
	case i == 0 && at.last:
		return position{note: "meshd is first in " + path + ", but does not read through all mirrors there: run setup with --undo and then again to see why"}
	case i > 0 && !at.last:
		at.note = "other mirrors are before meshd in " + path + ": to put it first, run setup with --undo and then again"
	}
	return at
}
