package setup

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/clientsetup"
	"github.com/meshd-project/meshd/internal/hostmirrors"
)

const containerdSocket = "/run/containerd/containerd.sock"

// containerdRouter follows the rules of containerd's pulls for Kubernetes. If that plugin is off,
// it follows those of nerdctl.
type containerdRouter struct {
	host
	config    containerdConfig
	flags     []string  // that setup needs to find this containerd
	dirs      []string  // of config_path
	started   time.Time // zero if it does not run
	transfers bool      // its version pulls with the transfer service by default
	proxy     clientsetup.Proxy
	loggedIn  []string
	images    func() []string
}

// newContainerdRouter returns the router for a config.toml. certsDir replaces its config_path.
func newContainerdRouter(ctx context.Context, h host, config, certsDir string) containerdRouter {
	c := containerdRouter{
		host: h, loggedIn: readLogins(append(h.dockerConfigs(), h.path(kubeletLogins))...).registries(),
		images: func() []string { return daemons.ContainerdImages(ctx) },
	}
	c.config, _ = readContainerd(h, config) // setup reports errors
	for i, f := range c.config {
		text, _ := h.files.read(f.path)
		c.config[i].doc, _ = decodeTOML(f.path, text) // with setup's block
	}
	dirs := filepath.SplitList(c.config.configPath())
	switch {
	case certsDir != "":
		dirs = []string{certsDir}
		c.flags = []string{"--certs-dir", certsDir}
	case config != defaultContainerdConfig:
		c.flags = []string{"--config", config}
	}
	if len(dirs) == 0 && c.config.off() {
		dirs = []string{defaultCertsDir}
	}
	c.dirs = h.paths(dirs)
	if h.root == "/" {
		c.transfers = daemons.ContainerdUsesTransferService(ctx)
		c.started = daemons.RunsSince("containerd")
		c.proxy = daemons.ProxyOf(ctx, "containerd", "containerd")
	}
	return c
}

func (c containerdRouter) setup(args ...string) string {
	return c.command("containerd", slices.Concat(args, c.flags)...)
}

// table returns registry.configs or registry.mirrors of all files.
func (c containerdRouter) table(name string) map[string]any {
	all := map[string]any{}
	for _, f := range c.config {
		table, _ := lookup(f.doc, append(f.configPathKeys()[:3], name)...).(map[string]any)
		maps.Copy(all, table)
	}
	return all
}

func (c containerdRouter) registries() []string {
	names := slices.Concat(registriesIn(c.dirs...), c.loggedIn, registriesOf(slices.Collect(maps.Keys(c.table("configs")))))
	if !c.started.IsZero() && exists(containerdSocket) {
		names = append(names, registriesOfImages(c.images())...)
	}
	return names
}

func (c containerdRouter) route(registry, _ string) Route {
	noted, _ := c.readRecord("containerd") // setup reports errors
	r := newRoute("containerd", registry, c.proxy, noted.Proxy, c.setup)
	hosts := c.hostsInUse(c.dirs, registry)
	r.newLogin = hosts.withFolder(registry, c.setup("--registry", registry, "--credentials", "FILE"))
	switch {
	case c.needsRestart():
		return r.bypass("containerd has not been restarted since setup", "systemctl restart containerd")
	case c.misreadsConfigPath():
		return r.bypassWithAdvice("containerd takes the list in config_path for one directory", "move all files to "+c.dirs[0]+", and name only that directory")
	case len(c.dirs) > 0:
		r = hosts.follow(c.host, r, c.setup(), c.setup("--registry", registry))
	case !c.firstEndpointIsMeshd(registry):
		return r.bypass("containerd has no config_path", c.setup())
	}
	r.loggedIn = lookup(c.table("configs"), apiHost(registry), "auth") != nil
	hasHeader := r.login != "" || hosts.hiddenLogin
	if r.Public && r.loggedIn && !hasHeader {
		return r.onlyPublic("containerd sends the login in its registry.configs only to the registry itself", r.newLogin)
	}
	return r
}

// firstEndpointIsMeshd reports whether the table registry.mirrors, which came before hosts.toml,
// sends pulls to meshd.
func (c containerdRouter) firstEndpointIsMeshd(registry string) bool {
	for _, key := range []string{registry, "*"} {
		if endpoints, _ := lookup(c.table("mirrors"), key, "endpoint").([]any); len(endpoints) > 0 {
			return c.isMeshd(hostmirrors.Mirror{URL: fmt.Sprint(endpoints[0])})
		}
	}
	return false
}

// misreadsConfigPath reports whether pulls go through the transfer service, which knows no lists.
func (c containerdRouter) misreadsConfigPath() bool {
	if len(c.dirs) < 2 || !c.transfers {
		return false
	}
	return !slices.ContainsFunc(c.config, func(f containerdFile) bool {
		return lookup(f.doc, "plugins", imagesPlugin, "use_local_image_pull") == true
	})
}

// needsRestart reports whether setup has set config_path after containerd's start. The backup shows
// when that was, even if somebody has edited the file since.
func (c containerdRouter) needsRestart() bool {
	if c.started.IsZero() || len(c.reloads) > 0 {
		return false
	}
	return slices.ContainsFunc(c.config, func(f containerdFile) bool {
		info, err := os.Stat(f.path + backupSuffix)
		if err != nil {
			info, err = os.Stat(f.path)
		}
		return f.block && err == nil && info.ModTime().Sub(c.started) > time.Second
	})
}
