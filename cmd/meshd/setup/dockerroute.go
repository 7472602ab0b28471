package setup

import (
	"bytes"
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// dockerRouter reads docker's files. A docker that does not respond is taken to have containerd's
// image store, as new installations do.
type dockerRouter struct {
	dockerSetup
	record    record
	ownLogins logins
	loggedIn  []string // the registries of all users' logins
	images    func() []string
}

func newDockerRouter(ctx context.Context, h host, install dockerInstall, daemon daemons.Docker) dockerRouter {
	d := dockerRouter{
		dockerSetup: newDockerSetup(h, install, daemon),
		ownLogins:   readLogins(h.paths(ownDockerConfigs())...),
		loggedIn:    readLogins(h.dockerConfigs()...).registries(),
		images:      func() []string { return daemons.DockerImages(ctx) },
	}
	d.record, _ = install.readRecord(h) // other users than root may not read it
	return d
}

func (d dockerRouter) setup(args ...string) string { return d.command("docker", args...) }

func (d dockerRouter) registries() []string { return slices.Concat(d.rootsRegistries(), d.loggedIn) }

// rootsRegistries counts the images too, because every user of the system's docker has the power
// of root anyway.
func (d dockerRouter) rootsRegistries() []string {
	insecure, _ := d.settings.insecure()
	configured := slices.DeleteFunc(append(insecure, registriesIn(d.install.certs)...), func(name string) bool {
		return slices.ContainsFunc(d.mirrors(), func(m hostmirrors.Mirror) bool { return isRegistry(m, name) })
	})
	if d.daemon.Version == "" {
		return configured
	}
	return slices.Concat(configured, registriesOfImages(d.images()))
}

func (d dockerRouter) route(registry, _ string) Route {
	r := newRoute(registry, d.companyProxy(d.record), d.record.Proxy, d.setup)
	r.loggedIn = slices.Contains(d.loggedIn, registry)
	r.certs = d.ownFolder(d.install.certs, registry)
	hosts := d.hostsInUse([]string{d.install.certs}, registry)
	r.keepsLogin = "docker sends its login only to the registry itself"
	r.newLogin = d.loginCommand(registry, hosts)
	if d.install.rootless {
		r.unread = fault{"docker has not been restarted since setup, or does not reach the node", d.setup() + " && " + d.install.restart}
	}
	switch {
	case slices.Contains(d.record.Proxied, registry):
		return d.byProxy(r)
	case registry == oci.DockerHub && (d.daemon.ClassicStore || !hosts.hasMirrors()):
		return d.byRegistryMirrors(r)
	case d.daemon.ClassicStore:
		return r.bypass("the classic image store has mirrors only for docker.io", r.newLogin)
	}
	return d.byHosts(r, hosts)
}

// byProxy returns the route of a registry for which setup has made the node docker's proxy.
func (d dockerRouter) byProxy(r Route) Route {
	again := d.setup("--proxy", "--registry", r.Registry)
	isRunning := d.daemon.Version != "" && len(d.reloads) == 0
	r.proxied = !isRunning || d.isOwnProxy(proxyFor(d.daemon.Proxy, r.Registry, false))
	ca, _ := d.files.read(filepath.Join(r.certs, caName))
	_, current, err := (caDir{d.path(d.dataDir)}).certificate()
	switch {
	case err == nil && !bytes.Equal(ca, current):
		r.outdated = true
		return r.bypass("docker does not trust the node's current CA", again)
	case r.proxied:
		return r
	case d.wroteProxies(d.record):
		r = r.bypass("docker has not been restarted since setup", d.install.restart)
	case hasBlock(d.path(dropInFile)):
		r = r.bypass("docker has not been restarted since setup, or an EnvironmentFile overrides "+dropInFile, restartWithDropIn)
	default:
		r = r.bypass("meshd is no longer docker's proxy", again)
	}
	r.keepsLogin, r.newLogin = r.why, r.Command // public pulls may still reach the mirror
	return r
}

// byRegistryMirrors returns the route to docker.io by dockerd's own list of mirrors.
func (d dockerRouter) byRegistryMirrors(r Route) Route {
	mirrors := d.mirrors()
	switch i := slices.IndexFunc(mirrors, d.isMeshd); {
	case i != 0 && d.settings.elsewhere != "":
		r.shadowed = i > 0
		return r.bypassWithAdvice("dockerd gets its mirrors from "+d.settings.elsewhere, "make "+d.url()+" the first mirror there, and restart docker")
	case i < 0:
		return r.bypass(mirrorsKey+" does not name meshd", d.setup())
	case i > 0:
		return r.behind(mirrors[0], d.install.daemon, d.setup())
	case !slices.Contains(d.daemon.Mirrors, d.url()+"/"):
		r.unread = fault{"docker has not read " + d.install.daemon + " since setup", d.install.reload}
	}
	switch {
	case !d.daemon.ClassicStore:
		return r.withoutLogin()
	case r.loggedIn && d.daemon.BuildsWithBuildKit():
		r.BuildsBypass = true
		return r.faulty("only builds on private images bypass it, because BuildKit keeps its login from mirrors", r.newLogin)
	}
	return r
}

// byHosts returns the route of containerd's image store.
func (d dockerRouter) byHosts(r Route, hosts hostsInUse) Route {
	named := hosts.withFolder(r.Registry, d.setup("--registry", r.Registry))
	if r.loggedIn && loginInBlock(hosts.text) == "" && r.newLogin != "" {
		named = r.newLogin
	}
	insecure := d.settings.isInsecure(r.Registry)
	switch {
	case hosts.hasMirrors():
	case insecure:
		return r.bypass("it is one of docker's insecure-registries", named)
	case !hosts.isOwnFolder() && d.lacksDefault():
		return r.bypass("docker's own settings rule out a hosts.toml for all registries", named)
	}
	r = hosts.follow(d.host, r, d.setup(), named)
	if r.PublicWay.MissesMesh() {
		return r
	}
	fault := cmp.Or(r.why, d.changedSinceSetup(r.Registry, hosts, insecure))
	if !hosts.hasLogin(d.host) {
		r = r.withoutLogin()
	}
	if fault == "" {
		return r
	}
	r.outdated = true
	if insecure && !allowsInsecure(hosts.list, r.Registry) {
		return r.bypass(fault, named)
	}
	return r.faulty(fault, d.setup())
}

// lacksDefault reports whether the plain setup does not add meshd to _default.
func (d dockerRouter) lacksDefault() bool {
	return d.whyNoDefault() != "" || positionInDaemon(d.host, d.install.daemon).last
}

// changedSinceSetup names a setting of docker that setup's hosts.toml overrides, "" if there is
// none.
func (d dockerRouter) changedSinceSetup(registry string, hosts hostsInUse, insecure bool) string {
	if users, _ := cutBlock(hosts.text); len(users) > 0 {
		return ""
	}
	switch allowed := allowsInsecure(hosts.list, registry); {
	case insecure && !allowed:
		return "docker ignores its entry in insecure-registries because of " + hosts.file + ", so pulls and pushes may fail"
	case allowed && !insecure:
		return "it is no longer in insecure-registries, but " + hosts.file + " still allows plain HTTP"
	case !hosts.isOwnFolder() && d.whyNoDefault() != "":
		return "docker ignores " + d.whyNoDefault() + " because of " + hosts.file
	case registry == oci.DockerHub && len(hosts.list) <= len(d.otherMirrors()):
		return "docker ignores its " + mirrorsKey + " because of " + hosts.file
	}
	return ""
}
