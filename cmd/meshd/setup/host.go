package setup

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/mirroraddr"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/node/config"
)

// host is the machine whose clients are set up, the node on it, and what the user has asked for.
type host struct {
	root        string
	referrers   bool // the client can ask the mirror for the referrers of an image
	containerd1 bool // the installed containerd has version 1

	addr              string   // of the mirror, for clients on the machine
	local             string   // of the mirror, for meshd itself
	mirrorsFrom       []string // where the node looks for other mirrors
	setupDir, dataDir string

	named     namedRegistries
	dropped   namedRegistries // they return to the plain setup
	inPod     bool            // registries that the operator has set up on the host stay as they are
	copyProxy bool

	userDir   string // the user's ~/.config/containers, if podman's mirrors are there
	forCaller bool   // this process checks the clients of the user who has run sudo

	// The routes are for these files, and may wait for these commands.
	files   plannedFiles
	reloads []string
}

// findHost is like host, but first finds the node's address if --mirror-addr leaves that open.
func (c *common) findHost(ctx context.Context) (host, error) {
	if cli.IsMirrorChosen(c.MirrorAddr) {
		return c.host()
	}
	if c.Undo { // it removes both addresses
		c.MirrorAddr = mirroraddr.Privileged
		return c.host()
	}
	c.MirrorAddr = cli.FindMirrorForSetup(ctx, c.DataDir)
	if err := checkPrivilegedPort(ctx, c.MirrorAddr); err != nil {
		return host{}, err
	}
	return c.host()
}

func (c *common) host() (host, error) {
	name, port, err := net.SplitHostPort(c.MirrorAddr)
	if err != nil || port == "" {
		return host{}, cli.Usagef("--mirror-addr %q is not HOST:PORT", c.MirrorAddr)
	}
	if ip := net.ParseIP(name); name == "" || ip != nil && ip.IsUnspecified() {
		name = "127.0.0.1"
	}
	addr := net.JoinHostPort(name, port)
	h := host{
		root: c.Root, addr: addr, local: addr, mirrorsFrom: c.MirrorsFrom,
		setupDir: setupDirOrDefault(c.SetupDir), dataDir: c.DataDir, copyProxy: c.CopyProxy && !c.Undo,
	}
	if len(h.mirrorsFrom) == 0 {
		h.mirrorsFrom = hostmirrors.DefaultPaths()
	}
	return h, nil
}

func setupDirOrDefault(dir string) string { return cmp.Or(dir, clientsetup.DefaultDir) }

func (h host) path(p string) string { return filepath.Join(h.root, p) }
func (h host) url() string          { return "http://" + h.addr }
func (h host) port() string         { return (&url.URL{Host: h.addr}).Port() }
func (h host) isIPv6() bool         { return strings.HasPrefix(h.addr, "[") }
func (h host) isLoopback() bool     { return isLoopback(h.addr) }
func (h host) isRootless() bool     { return h.root == "/" && os.Geteuid() != 0 }

func (h host) paths(list []string) (paths []string) {
	for _, p := range list {
		paths = append(paths, h.path(p))
	}
	return paths
}

func (h host) isNode(address string) bool {
	return mirroraddr.SameNode((&url.URL{Host: address}).Port(), h.port())
}

// otherAddr returns the node's address with its second port, "" if it has only one.
func (h host) otherAddr() string {
	name, port := hostOf(h.addr), mirroraddr.OtherPort(h.port())
	if port == "" || name != "127.0.0.1" && name != hostLoopback {
		return ""
	}
	return net.JoinHostPort(name, port)
}

// urls returns the node's URL, and the one with its second port.
func (h host) urls() []string {
	if other := h.otherAddr(); other != "" {
		return []string{h.url(), "http://" + other}
	}
	return []string{h.url()}
}

// isRemote reports whether a name is that of a registry on another host. Only such a registry gains
// from the mesh.
func (h host) isRemote(name string) bool {
	return isRegistryName(name) && !isLoopback(name) && !h.isNode(name)
}

// hostOf returns HOST of HOST or HOST:PORT.
func hostOf(address string) string { return (&url.URL{Host: address}).Hostname() }

func isLoopback(address string) bool {
	return hostOf(address) == "localhost" || net.ParseIP(hostOf(address)).IsLoopback()
}

// command returns a command line of `meshd setup` for this host and its node.
func (h host) command(client string, args ...string) string {
	return cli.ShellLine(h.commandWords(client, args...)...)
}

func (h host) commandWords(client string, args ...string) []string {
	words := append([]string{"meshd", "setup", client}, args...)
	add := func(flag, value, usual string) {
		if value != usual {
			words = append(words, flag, value)
		}
	}
	defaults := config.Default()
	if h.addr != mirroraddr.Plain { // setup finds both default addresses by itself
		add("--mirror-addr", h.addr, mirroraddr.Privileged)
	}
	add("--mirrors-from", strings.Join(h.mirrorsFrom, ";"), strings.Join(defaults.Origin.MirrorsFrom, ";"))
	add("--setup-dir", h.setupDir, defaults.Origin.SetupDir)
	if slices.Contains(args, "--proxy") || slices.Contains(args, "--copy-proxy") {
		add("--data-dir", h.dataDir, defaults.DataDir)
	}
	add("--root", h.root, "/")
	if h.userDir != "" {
		words = append(words, "--user")
	}
	return words
}

func shellWord(s string) string { return cli.ShellLine(s) }
