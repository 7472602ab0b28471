package setup

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
)

const containerdSocket = "/run/containerd/containerd.sock"

// containerdRouter reads the files of containerd's pulls for Kubernetes, or those of nerdctl.
type containerdRouter struct {
	host
	config     containerdConfig
	flags      []string // that setup needs to find this containerd
	dirs       []string // of config_path
	isNerdctls bool
	proxy      clientsetup.Proxy
	loggedIn   []string
	images     func() []string
}

// newContainerdRouter returns the router for a config.toml. certsDir replaces its config_path.
func newContainerdRouter(ctx context.Context, h host, config, certsDir string) containerdRouter {
	c := containerdRouter{
		host: h, loggedIn: readLogins(append(h.dockerConfigs(), h.path(kubeletLogins))...).registries(),
		images: func() []string { return daemons.ContainerdImages(ctx) },
	}
	c.config = h.containerdInForce(config)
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
		c.proxy = daemons.ProxyOf(ctx, "containerd", "containerd")
	}
	return c
}

// containerdInForce returns a config.toml and its imports as containerd reads them, with setup's block.
func (h host) containerdInForce(file string) containerdConfig {
	config, _ := readContainerd(h, file) // setup reports errors
	for i, f := range config {
		text, _ := h.files.read(f.path)
		config[i].doc, _ = decodeTOML(f.path, text)
	}
	return config
}

// forNerdctl returns the router of nerdctl, which has folders of its own and ignores config_path.
func (c containerdRouter) forNerdctl() containerdRouter {
	if len(c.dirs) > 0 && !slices.Contains(c.dirs, c.path(defaultCertsDir)) {
		c.flags = []string{"--certs-dir", defaultCertsDir}
	}
	c.dirs = c.paths([]string{defaultCertsDir, dockerCertsDir})
	c.isNerdctls = true
	return c
}

func (c containerdRouter) socket() string {
	for _, f := range c.config {
		if address, _ := lookup(f.doc, "grpc", "address").(string); address != "" {
			return address
		}
	}
	return containerdSocket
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
	return slices.Concat(c.rootsRegistries(), c.loggedIn)
}

func (c containerdRouter) rootsRegistries() []string {
	names := slices.Concat(registriesIn(c.dirs...), registriesOf(slices.Collect(maps.Keys(c.table("configs")))))
	if c.root == "/" && exists(containerdSocket) {
		names = append(names, registriesOfImages(c.images())...)
	}
	return names
}

func (c containerdRouter) route(registry, _ string) Route {
	noted, _ := c.readRecord("containerd") // setup reports errors
	r := newRoute(registry, c.proxy, noted.Proxy, c.setup)
	hosts := c.hostsInUse(c.dirs, registry)
	r.newLogin = hosts.withFolder(registry, c.setup("--registry", registry, "--credentials", "FILE"))
	r.keepsLogin = "containerd sends the login in its registry.configs only to the registry itself"
	r.loggedIn = lookup(c.table("configs"), apiHost(registry), "auth") != nil
	switch {
	case c.isNerdctls:
		r.keepsLogin = "nerdctl sends its login only to the registry itself"
		r.loggedIn = slices.Contains(c.loggedIn, registry)
		r.newLogin = c.copyLoginCommand(registry, hosts)
	case len(c.dirs) == 0:
		return r.bypass("containerd has no config_path", c.setup())
	case len(c.dirs) > 1:
		r.unread = fault{why: "containerd needs a restart, or takes the list in config_path for one directory. Then move all files to " + c.dirs[0] + ", and name only that directory", command: restartContainerd}
	default:
		r.unread = fault{"containerd has not been restarted since setup", restartContainerd}
	}
	r = hosts.follow(c.host, r, c.setup(), c.setup("--registry", registry))
	keepsLogin := (r.loggedIn || c.isNerdctls) && !hosts.hasLogin(c.host)
	switch {
	case r.why == "" && keepsLogin:
		return r.withoutLogin()
	case r.PublicWay == Bypass && keepsLogin && c.isNerdctls:
		return c.alsoCopyingLogin(r)
	}
	return r
}

// alsoCopyingLogin extends the command of a route of nerdctl, so that it fixes private pulls too.
func (c containerdRouter) alsoCopyingLogin(r Route) Route {
	switch {
	case r.Command == "", r.newLogin == "", c.ownLogin(r.Registry) == "":
	case r.Command == c.setup("--registry", r.Registry):
		r.Command = r.newLogin
	default:
		r.Command += " && " + r.newLogin
	}
	return r
}

// ownLogin returns the login that --credentials docker would copy, or "".
func (c containerdRouter) ownLogin(registry string) string {
	return readLogins(c.paths(ownDockerConfigs())...)[registry]
}

const restartContainerd = "systemctl restart containerd"

// copyLoginCommand returns the command that gives meshd a login for nerdctl's pulls. It returns ""
// if such a login would soon expire.
func (c containerdRouter) copyLoginCommand(registry string, hosts hostsInUse) string {
	own := c.ownLogin(registry)
	switch {
	case hasOnlyExpiringLogins(registry), own != "" && expiresSoon(own):
		return ""
	case own != "":
		return hosts.withFolder(registry, c.setup("--registry", registry, "--credentials", "docker"))
	}
	return hosts.withFolder(registry, c.setup("--registry", registry, "--credentials", "FILE"))
}
