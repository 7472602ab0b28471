package setup

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

const (
	containersRecord   = "podman" // CRI-O shares its files
	containersCertsDir = "/etc/containers/certs.d"
	containersStorage  = "/var/lib/containers/storage"
	kubeletLogins      = "/var/lib/kubelet/config.json"
)

// containersRouter reads the files of podman and CRI-O.
type containersRouter struct {
	host
	client    string
	users     configuredRegistries // the user's entries
	own       configuredRegistries // those of registriesOwn
	overrides configuredRegistries // those of registriesOverride
	all       configuredRegistries // the entries in force
	logins    logins
	used      []string
	proxy     clientsetup.Proxy
	system    *containersRouter // nil unless the files are a user's own
}

func newContainersRouter(ctx context.Context, h host, client string) containersRouter {
	if client == "podman" && h.hasUsersRegistries() {
		h = h.forUser()
	}
	c := readContainersFiles(ctx, h, client)
	if h.userDir != "" {
		system := newSystemRouter(ctx, h, client)
		c.system = &system
	}
	return c
}

// newSystemRouter returns the router for the files in /etc, also if this user has others.
func newSystemRouter(ctx context.Context, h host, client string) containersRouter {
	h.userDir = ""
	return readContainersFiles(ctx, h, client)
}

func readContainersFiles(ctx context.Context, h host, client string) containersRouter {
	system := h
	system.userDir = ""
	c := containersRouter{
		host: h, client: client, logins: readLogins(h.podmanAuthFiles()...), proxy: containersProxy(ctx, h, client),
		own: h.ownEntries(registriesOwn), overrides: h.ownEntries(registriesOverride), all: configuredRegistries{},
	}
	c.users, _ = readConfigured(h) // setup reports errors
	for _, entries := range []configuredRegistries{c.users, c.own, c.overrides} {
		for _, e := range entries {
			c.all.put(e)
		}
	}
	c.used = slices.DeleteFunc(sortedSet(
		registriesOf(slices.Collect(maps.Keys(system.ownEntries(registriesOwn)))),
		c.logins.registries(), readLogins(h.path(kubeletLogins)).registries(), registriesOfImages(h.storedImages()),
		registriesIn(h.path(containersCertsDir)), registriesOf(slices.Collect(maps.Keys(c.all))),
	), func(name string) bool { return !h.isRemote(name) || c.all.entry(name).Blocked })
	return c
}

// containersProxy returns the proxy of CRI-O's daemon, or that of the shell in which podman would
// run.
func containersProxy(ctx context.Context, h host, client string) clientsetup.Proxy {
	if client == "crio" && h.root == "/" {
		return daemons.ProxyOf(ctx, "crio", "crio")
	}
	return daemons.ProxyIn(os.Environ())
}

func (h host) storedImages() []string {
	home, _ := os.UserHomeDir()
	return append(daemons.StoredImages(h.path(containersStorage)), daemons.StoredImages(h.path(home+"/.local/share/containers/storage"))...)
}

func (c containersRouter) registries() []string { return c.used }

// rootsRegistries leaves out setup's own entries, because those include its default registries.
func (c containersRouter) rootsRegistries() []string {
	if c.system != nil {
		return c.system.rootsRegistries()
	}
	names := slices.Concat(
		registriesOf(slices.Collect(maps.Keys(c.users))), registriesIn(c.path(containersCertsDir)),
		registriesOfImages(daemons.StoredImages(c.path(containersStorage))),
	)
	return slices.DeleteFunc(names, func(name string) bool { return c.all.entry(name).Blocked })
}

// setup returns a setup command that names all registries that the host uses, because --registry
// replaces the list of the last setup.
func (c containersRouter) setup(registry string, args ...string) string {
	names := slices.DeleteFunc(sortedSet(c.used, []string{registry}), func(name string) bool {
		_, err := mirrorPath(name)
		return err != nil || c.users.entry(name).file != ""
	})
	if len(c.own) == 0 {
		names = sortedSet(names, wellKnown)
	}
	if len(names) > 0 && !slices.Equal(names, wellKnown) {
		args = append(args, "--registry", strings.Join(names, ","))
	}
	if c.isRootless() && c.userDir == "" {
		return "sudo " + c.command(c.client, args...)
	}
	return c.command(c.client, args...)
}

func (c containersRouter) route(registry, repository string) Route {
	setup := func(args ...string) string { return c.setup(registry, args...) }
	noted, _ := c.readRecord(containersRecord) // setup reports errors
	r := newRoute(registry, c.proxy, noted.Proxy, setup)
	r.loggedIn = slices.Contains(c.logins.registries(), registry)
	config, _ := os.UserConfigDir() // podman 4 reads this file whatever REGISTRY_AUTH_FILE says
	_, inConfig := readLogins(c.path(filepath.Join(config, "containers/auth.json")))[registry]
	r.findsLogin = inConfig || r.loggedIn && c.client == "crio"
	r.certs = filepath.Join(c.path(containersCertsDir), registry)
	name := path.Join(registry, repository)
	e := c.all.entry(name)
	r.keepsLogin = c.client + " sends a login only to the host that it was given for"
	r.unread = c.unread(registry)
	if c.system != nil {
		r = c.system.forUsersRoute(r, noted.unknownInsecure(c.users.entry(name).insecureSources()))
	}
	if mirror, err := mirrorPath(registry); err == nil {
		r.newLogin = c.loginCommand(c.addr + "/" + mirror)
	}
	if len(e.Mirror) == 0 || !c.isMirrorOfNode(e.Mirror[0]) {
		return c.withoutMirror(r, name, e)
	}
	if c.overrides.entry(name).file != "" && c.overridesAreOld() {
		r.outdated = true
		return r.faulty(e.file+" overrides entries that have changed since setup", setup())
	}
	var location string // of the mirror for the registry itself, which is the last
	for _, m := range e.Mirror {
		if c.isMirrorOfNode(m) {
			location = m.Location
		}
	}
	r.newLogin = c.loginCommand(location)
	atNode := path.Join(location, strings.TrimPrefix(name, e.Prefix))
	if location != e.Mirror[0].Location {
		r.loginMirror = atNode
	}
	r = c.withPrivateWay(r, location, atNode)
	if part := c.partWithoutMirror(name); part != "" {
		r.outdated = true
		return r.faulty("images below "+part+" bypass it, because "+c.all[part].file+" configures them", setup("--override", part))
	}
	return r
}

// partWithoutMirror returns a prefix below name for which the user has an entry that setup has not
// overridden, or "". A pull cannot find such prefixes, because one made-up image cannot be below
// all of them.
func (c containersRouter) partWithoutMirror(name string) string {
	for _, prefix := range slices.Sorted(maps.Keys(c.users)) {
		isBelow := strings.HasPrefix(prefix, name+"/")
		if _, err := c.users[prefix].sourcesOf(c.host, prefix); isBelow && err == nil && c.overrides[prefix].file == "" {
			return prefix
		}
	}
	return ""
}

// withPrivateWay adds to the route the login that the client has stored for the name atNode.
func (c containersRouter) withPrivateWay(r Route, location, atNode string) Route {
	for key := atNode; key != "." && key != "/"; key = path.Dir(key) {
		if login, ok := c.logins[key]; ok {
			r.login = login
			namesRegistry := clientsetup.LoginFor(login, r.Registry) != login
			r.sharedLogin = !namesRegistry && c.isLoginOfAnotherMirror(login, location)
			return r
		}
	}
	return r.withoutLogin()
}

// forUsersRoute adds to the route of a user's own files what the node may lack for it: a proxy, or
// the permission to read from insecure sources. Only the system's setup can give the node those.
func (c containersRouter) forUsersRoute(r Route, insecure []string) Route {
	system := c.route(r.Registry, "")
	r.proxy, r.proxyChanged = system.proxy, system.proxyChanged
	r.certs = system.certs
	r.copyProxy = c.setup("", "--copy-proxy")
	r.insecure = insecure
	r.allowInsecure = c.allowInsecureCommand(insecure)
	return r
}

func (c containersRouter) allowInsecureCommand(registries []string) string {
	return c.setup("", "--insecure", strings.Join(registries, ","))
}

// insecureSources returns the registries and mirrors for which an entry waives TLS.
func (e registryEntry) insecureSources() []string {
	var locations []string
	for _, s := range append(slices.Clone(e.Mirror), e.registrySource) {
		if s.Insecure {
			locations = append(locations, cmp.Or(s.Location, e.Prefix))
		}
	}
	return slices.DeleteFunc(registriesOf(locations), func(name string) bool { return !isRegistryName(name) || isLoopback(name) })
}

// unread returns the fault of a client that ignores the files in which setup has named meshd.
func (c containersRouter) unread(registry string) fault {
	switch {
	case c.client == "crio":
		return fault{"CRI-O has not read its settings since setup", "systemctl reload crio"}
	case c.userDir != "":
		return fault{}
	}
	c.host = c.forUser()
	return fault{"this podman does not read " + c.path(registriesDir), c.setup(registry)}
}

// isLoginOfAnotherMirror reports whether a login is also stored for another registry's path at
// meshd.
func (c containersRouter) isLoginOfAnotherMirror(login, location string) bool {
	for key, other := range c.logins {
		isAnother := strings.HasPrefix(key, c.addr+"/") && !covers(location, key)
		if isAnother && login != "" && other == login {
			return true
		}
	}
	return false
}

// withoutMirror returns the route of a name whose entry does not begin with meshd.
func (c containersRouter) withoutMirror(r Route, name string, e registryEntry) Route {
	r.shadowed = slices.ContainsFunc(e.Mirror, c.isMirrorOfNode)
	signed, _ := separatelySigned(c.host)
	if isSigned, _ := signed.of(name); isSigned {
		return r.bypassWithAdvice("policy.json wants signatures that a mirror would hide", "use meshd as the client's proxy (docs/proxy.md)")
	}
	mirror, err := mirrorPath(r.Registry)
	switch {
	case err != nil:
		return r.bypassWithAdvice("a mirror's path cannot have this name", "give the registry a host name")
	case e.Blocked:
		return r.bypassWithAdvice(e.file+" blocks it", "")
	case e.file == "" && c.userDir != "":
		r = r.bypass(c.usersRegistriesFile()+" replaces the settings in /etc/containers", c.setup(r.Registry))
	case e.file == "":
		r = r.bypass("it has no mirror in registries.conf", c.setup(r.Registry))
	default:
		if _, err := e.sourcesOf(c.host, r.Registry); err != nil {
			return r.bypassWithAdvice(err.Error(), fmt.Sprintf("give meshd those settings (meshd run --registry %s=URL,mirror=URL), "+
				"and make %s/%s the first mirror there, with insecure = true", r.Registry, c.addr, mirror))
		}
		r = r.bypass(e.file+" configures it", c.setup(r.Registry, "--override", r.Registry))
	}
	if _, ok := c.logins[c.addr+"/"+mirror]; r.loggedIn && !ok {
		r.Command += " && " + c.loginCommand(c.addr+"/"+mirror)
	}
	return r
}

// loginCommand returns the command that stores a login for a mirror. CRI-O's has to outlast a
// reboot.
func (c containersRouter) loginCommand(location string) string {
	if c.client == "crio" {
		return "podman login --authfile /root/" + dockerConfig + " --tls-verify=false " + shellWord(location)
	}
	return "podman login --tls-verify=false " + shellWord(location)
}

func (h host) isMirrorOfNode(m registrySource) bool {
	return h.isMeshd(hostmirrors.Mirror{URL: "http://" + m.Location})
}

// overridesAreOld reports whether setup would now write other copies of the user's entries.
func (c containersRouter) overridesAreOld() bool {
	p, _ := overridePart(c.host, c.users, nil)
	old, _ := c.files.read(p.path)
	text, err := p.add(old)
	return err != nil || !bytes.Equal(text, old)
}
