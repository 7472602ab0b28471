package setup

import (
	"cmp"
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// Runtimes are the clients that pull images on this host, as `meshd doctor` finds them.
type Runtimes struct {
	Docker daemons.Docker
	// NeedRoot means that a daemon runs which this user cannot ask.
	NeedRoot bool

	admin   *cli.AdminFlags
	host    host
	clients []client
}

// FindRuntimes returns the runtimes of this host. There are none if the node runs on another host,
// or is too old to say where it listens.
func FindRuntimes(ctx context.Context, admin *cli.AdminFlags) Runtimes {
	h, ok := hostOfNode(ctx, admin)
	if !ok {
		return Runtimes{}
	}
	r := Runtimes{admin: admin, host: h}
	r.clients, r.Docker = findClients(ctx, h, anyFamily)
	r.NeedRoot = h.isRootless() && len(r.clients) == 0 && slices.ContainsFunc(daemonFolders, exists)
	return r
}

var daemonFolders = []string{"/run/docker", "/run/containerd", "/run/crio"}

// hostOfNode returns this host with the settings of the node. ok is false unless the node runs
// here.
func hostOfNode(ctx context.Context, admin *cli.AdminFlags) (h host, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	var s doctor.HostSettings
	if err := admin.Do(ctx, http.MethodGet, "/v1/doctor/host", nil, &s); err != nil || !isThisHost(s.Host) {
		return h, false
	}
	c := common{Root: "/", MirrorAddr: cmp.Or(s.PrivilegedAddr, s.MirrorAddr), MirrorsFrom: s.MirrorsFrom, SetupDir: s.SetupDir, AdminFlags: *admin}
	h, err := c.host()
	return h, err == nil
}

func isThisHost(name string) bool {
	own, _ := os.Hostname()
	return name == own
}

// anyFamily stands for all clients. Other families have the names of setup's commands.
const anyFamily = ""

// findClients returns the clients of a family that this user has and uses.
func findClients(ctx context.Context, h host, family string) (clients []client, docker daemons.Docker) {
	wants := func(name string) bool { return family == anyFamily || family == name }
	if wants("docker") {
		clients, docker = findDocker(ctx, h)
	}
	if wants("containerd") {
		clients = append(clients, findContainerd(ctx, h, docker)...)
	}
	switch {
	case wants("crio") && len(daemons.Running("crio")) > 0:
		clients = append(clients, crioClient(ctx, h))
	case wants("podman") && h.usesPodman():
		clients = append(clients, podmanClients(ctx, h)...)
	case family == anyFamily && !h.isRootless() && !slices.ContainsFunc(clients, client.isContainerd):
		clients = append(clients, otherClient(ctx, h, "crictl", "name meshd as the mirror in its runtime's settings (docs/k3s.md)")...)
	}
	return clients, docker
}

func (c client) isContainerd() bool { return c.name == "containerd" }

func findDocker(ctx context.Context, h host) ([]client, daemons.Docker) {
	daemon := daemons.AskDocker(ctx)
	isHere := daemon.Version != "" && isThisHost(daemon.Host)
	switch {
	case daemons.DockerIsPodman(ctx):
		if isInstalled("podman") && h.usesPodman() {
			return nil, daemons.Docker{} // podman has rows of its own
		}
		return []client{dockerClient(ctx, h, dockerInstall{}, daemon)}, daemons.Docker{}
	case isOnlyTheCallers("docker") && len(daemons.Running("dockerd")) > 0:
		// Root cannot ask this docker. Its rows say so.
	case !isHere, h.forCaller && !daemon.Rootless:
		return nil, daemons.Docker{}
	}
	uid := 0
	if daemon.Rootless {
		uid = os.Geteuid()
		h = h.forRootless(daemon.Network)
	}
	return []client{dockerClient(ctx, h, installOf(dockerInstalls(h, uid), daemon), daemon)}, daemon
}

// findContainerd leaves out a containerd that only runs the containers of docker.
func findContainerd(ctx context.Context, h host, docker daemons.Docker) []client {
	if h.isRootless() {
		return otherClient(ctx, h, "nerdctl", "")
	}
	running := daemons.Running("containerd")
	if len(running) == 0 {
		return nil
	}
	h.containerd1 = daemons.HasContainerd1(ctx)
	c := newContainerdRouter(ctx, h, configInUse(running, defaultContainerdConfig), "")
	if !exists(c.socket()) {
		return nil
	}
	isSetUp := slices.ContainsFunc(c.dirs, func(dir string) bool { return hasBlock(filepath.Join(dir, defaultFolder, hostsFile)) })
	isOnlyRuntime := docker.Version == "" && (!c.config.off() || isInstalled("nerdctl"))
	if isSetUp || isOnlyRuntime || len(c.images()) > 0 {
		return containerdClients(ctx, h, c)
	}
	return nil
}

// usesPodman reports whether podman is installed, and is set up or has images. Its first run would
// leave files in the home of a caller who has never used it.
func (h host) usesPodman() bool {
	home, _ := os.UserHomeDir()
	switch {
	case !isInstalled("podman"):
		return false
	case h.forCaller && !exists(home+"/.config/containers") && !exists(home+"/.local/share/containers"):
		return false
	case exists(h.ownRegistriesFile(registriesOwn)), exists(h.forUser().ownRegistriesFile(registriesOwn)):
		return true
	}
	return slices.ContainsFunc(registriesOfImages(h.storedImages()), h.isRemote)
}

// Routes returns a route for each runtime and each registry that it uses. The node tries these
// registries.
func (r Runtimes) Routes(ctx context.Context) []Route {
	if r.admin == nil {
		return nil
	}
	routes := withCallersRoutes(ctx, r.host, r.clients, anyFamily, "")
	probeAll(ctx, r.admin, routes)
	return routes
}

// RoutesTo returns the routes to a repository. If some runtimes are set up, it leaves out those that
// are not.
func (r Runtimes) RoutesTo(ctx context.Context, registry, repository string) []Route {
	if r.admin == nil || !r.host.isRemote(registry) {
		return nil
	}
	clients := slices.DeleteFunc(slices.Clone(r.clients), func(c client) bool { return !c.isSetUp(r.host, registry) })
	if len(clients) == 0 {
		clients = r.clients
	}
	return withCallersRoutes(ctx, r.host, clients, anyFamily, registry+"/"+repository)
}

// isSetUp reports whether the client's files name meshd for some registry.
func (c client) isSetUp(h host, registry string) bool {
	return slices.ContainsFunc(append(c.namesToCheck(h, ""), registry), func(name string) bool {
		return !c.route(name, "").PublicWay.MissesMesh()
	})
}

// registriesOfImages returns the first element of each name that has several.
func registriesOfImages(images []string) []string {
	return registriesOf(slices.DeleteFunc(images, func(name string) bool { return !strings.Contains(name, "/") }))
}

// CutNode removes the node's address from an image name that begins with it.
func (r Runtimes) CutNode(image string) (rest string, found bool) {
	address, rest, _ := strings.Cut(image, "/")
	if r.host.addr == "" || !r.host.isNode(address) {
		return image, false
	}
	return portInPath.ReplaceAllString(rest, "$1:$2/"), true
}
