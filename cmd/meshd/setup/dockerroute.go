package setup

import (
	"bytes"
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/internal/oci"
)

// dockerRouter follows docker's rules. A docker that does not respond is taken to have containerd's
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

// judgesDaemon reports whether the running daemon counts, and not only its files.
func (d dockerRouter) judgesDaemon() bool { return d.daemon.Version != "" && len(d.reloads) == 0 }

func (d dockerRouter) registries() []string {
	insecure, _ := d.settings.insecure()
	configured := slices.DeleteFunc(append(insecure, registriesIn(d.install.certs)...), func(name string) bool {
		return slices.ContainsFunc(d.mirrors(), func(m hostmirrors.Mirror) bool { return isRegistry(m, name) })
	})
	if d.daemon.Version == "" {
		return slices.Concat(configured, d.loggedIn)
	}
	return slices.Concat(configured, d.loggedIn, registriesOfImages(d.images()))
}

func (d dockerRouter) route(registry, _ string) Route {
	r := newRoute("docker", registry, d.companyProxy(d.record), d.record.Proxy, d.setup)
	r.loggedIn = slices.Contains(d.loggedIn, registry)
	r.certs = d.ownFolder(d.install.certs, registry)
	hosts := d.hostsInUse([]string{d.install.certs}, registry)
	ca, _ := d.files.read(filepath.Join(r.certs, caName))
	switch {
	case slices.Contains(d.record.Proxied, registry), d.isProxiedByHand(registry, ca):
		return d.byProxy(r, ca)
	case registry == oci.DockerHub && (d.daemon.ClassicStore || !hosts.hasMirrors()):
		return d.byRegistryMirrors(r, hosts)
	case d.daemon.ClassicStore:
		return r.bypass("the classic image store has mirrors only for docker.io", d.loginCommand(registry, hosts))
	}
	return d.byHosts(r, hosts)
}

func (d dockerRouter) usesNodeAsProxy(registry string) bool {
	return d.isOwnProxy(proxyFor(d.daemon.Proxy, registry, false))
}

// isProxiedByHand reports whether the operator has taken the steps of --proxy without setup.
func (d dockerRouter) isProxiedByHand(registry string, ca []byte) bool {
	if len(d.record.Proxied) > 0 || slices.Contains(d.reloads, d.install.restart) {
		return false
	}
	return d.usesNodeAsProxy(registry) && (ca != nil || d.systemTrustsNode())
}

func (d dockerRouter) byProxy(r Route, ca []byte) Route {
	again := d.setup("--proxy", "--registry", r.Registry)
	if !slices.Contains(d.record.Proxied, r.Registry) {
		r.addRule = again
		return r
	}
	r.proxied = !d.judgesDaemon() || d.usesNodeAsProxy(r.Registry)
	if _, current, err := (caDir{d.path(d.dataDir)}).certificate(); err == nil && !bytes.Equal(ca, current) {
		return r.bypass("docker does not trust the node's current CA", again)
	}
	switch {
	case r.proxied:
		return r
	case d.wroteProxies(d.record):
		return r.bypass("docker has not been restarted since setup", d.install.restart)
	case hasBlock(d.path(dropInFile)):
		return r.bypass("docker has not been restarted since setup, or an EnvironmentFile overrides "+dropInFile, restartWithDropIn)
	}
	return r.bypass("meshd is no longer docker's proxy", again)
}

// byRegistryMirrors returns the route to docker.io by dockerd's own list of mirrors.
func (d dockerRouter) byRegistryMirrors(r Route, hosts hostsInUse) Route {
	mirrors := d.mirrors()
	running := hostmirrors.Daemon{Mirrors: d.daemon.Mirrors}.List(filepath.Dir(d.install.certs))
	isRunning := d.judgesDaemon() && slices.IndexFunc(running, d.isMeshd) == 0
	switch i := slices.IndexFunc(mirrors, d.isMeshd); {
	case isRunning:
	case i != 0 && d.settings.elsewhere != "":
		return r.bypassWithAdvice("dockerd gets its mirrors from "+d.settings.elsewhere, "make "+d.url()+" the first mirror there, and restart docker")
	case i < 0:
		return r.bypass(mirrorsKey+" does not name meshd", d.setup())
	case i > 0:
		return r.behind(mirrors[0], d.install.daemon, d.setup())
	case d.judgesDaemon():
		return r.bypass("docker has not read "+d.install.daemon+" since setup", d.install.reload)
	}
	switch {
	case !d.daemon.ClassicStore:
		return r.onlyPublic(keepsItsLogin, d.loginCommand(r.Registry, hosts))
	case r.loggedIn && d.daemon.BuildsWithBuildKit():
		r.BuildsBypass = true
		return r.faulty("only builds on private images bypass it, because BuildKit keeps its login from mirrors", d.loginCommand(r.Registry, hosts))
	}
	return r
}

const keepsItsLogin = "docker sends its login only to the registry itself"

// byHosts returns the route of containerd's image store.
func (d dockerRouter) byHosts(r Route, hosts hostsInUse) Route {
	r.newLogin = d.loginCommand(r.Registry, hosts)
	named := hosts.withFolder(r.Registry, d.setup("--registry", r.Registry))
	if r.loggedIn && loginInBlock(hosts.text) == "" {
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
	if !r.Public {
		return r
	}
	r.Private = r.login != "" || hosts.hiddenLogin
	if fault := cmp.Or(r.why, d.changedSinceSetup(r.Registry, hosts, insecure)); fault != "" {
		r.outdated = true
		if insecure && !allowsInsecure(hosts.list, r.Registry) {
			return r.bypass(fault, named)
		}
		return r.faulty(fault, d.setup())
	}
	if !r.Private {
		return r.onlyPublic(keepsItsLogin, r.newLogin)
	}
	return r
}

// lacksDefault reports whether the plain setup leaves _default alone.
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
