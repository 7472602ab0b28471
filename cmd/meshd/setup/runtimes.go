package setup

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/node/doctor"
)

// Runtimes are the clients that pull images on this host, as `meshd doctor` finds them.
type Runtimes struct {
	Docker daemons.Docker
	// NeedRoot means that a daemon runs which this user cannot ask.
	NeedRoot bool

	admin   *cli.AdminFlags
	host    host
	routers []router
}

// FindRuntimes returns the runtimes of this host. There are none if the node runs on another host,
// or is too old to say where it listens.
func FindRuntimes(ctx context.Context, admin *cli.AdminFlags) Runtimes {
	h, ok := hostOfNode(ctx, admin)
	if !ok {
		return Runtimes{}
	}
	r := Runtimes{admin: admin, host: h}
	r.addDocker(ctx)
	r.addContainerd(ctx)
	r.addContainers(ctx)
	r.NeedRoot = h.isRootless() && len(r.routers) == 0 && slices.ContainsFunc(daemonFolders, exists)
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
	c := common{Root: "/", MirrorAddr: s.MirrorAddr, MirrorsFrom: s.MirrorsFrom, SetupDir: s.SetupDir, AdminFlags: *admin}
	h, err := c.host()
	return h, err == nil
}

func isThisHost(name string) bool {
	own, _ := os.Hostname()
	return name == own
}

func (r *Runtimes) addDocker(ctx context.Context) {
	daemon := daemons.AskDocker(ctx)
	if daemon.Version == "" || !isThisHost(daemon.Host) {
		return
	}
	h, uid := r.host, 0
	if daemon.Rootless {
		uid = os.Geteuid()
		h = h.forRootless(daemon.Network)
	}
	r.Docker = daemon
	r.routers = append(r.routers, newDockerRouter(ctx, h, installOf(dockerInstalls(h, uid), daemon), daemon))
}

// addContainerd adds containerd unless it only runs the containers of docker.
func (r *Runtimes) addContainerd(ctx context.Context) {
	running := daemons.Running("containerd")
	if len(running) == 0 || !exists(containerdSocket) {
		return
	}
	h := r.host
	h.containerd1 = daemons.HasContainerd1(ctx)
	c := newContainerdRouter(ctx, h, configInUse(running, defaultContainerdConfig), "")
	isSetUp := slices.ContainsFunc(c.dirs, func(dir string) bool { return hasBlock(filepath.Join(dir, defaultFolder, hostsFile)) })
	servesKubernetes := r.Docker.Version == "" && !c.config.off()
	if isSetUp || servesKubernetes || len(c.images()) > 0 {
		r.routers = append(r.routers, c)
	}
}

// addContainers adds CRI-O if it runs, or else podman if it is set up or has images.
func (r *Runtimes) addContainers(ctx context.Context) {
	_, missing := exec.LookPath("podman")
	switch {
	case len(daemons.Running("crio")) > 0:
		r.routers = append(r.routers, newContainersRouter(ctx, r.host, "crio"))
	case missing != nil:
	case exists(r.host.ownRegistriesFile(registriesOwn)), slices.ContainsFunc(registriesOfImages(r.host.storedImages()), r.host.isRemote):
		r.routers = append(r.routers, newContainersRouter(ctx, r.host, "podman"))
	}
}

// Routes returns a route for each runtime and each registry that it uses. The node tries these
// registries.
func (r Runtimes) Routes(ctx context.Context) (routes []Route) {
	for _, router := range r.routers {
		routes = append(routes, routesOf(r.host, router)...)
	}
	probeAll(ctx, r.admin, routes)
	return routes
}

// RoutesTo returns the routes to a repository, and contacts no registry. If only some runtimes use
// the mesh at all, it leaves out the others.
func (r Runtimes) RoutesTo(registry, repository string) []Route {
	if !r.host.isRemote(registry) {
		return nil
	}
	var all, setUp []Route
	for _, router := range r.routers {
		route := router.route(registry, repository)
		all = append(all, route)
		if route.Public || slices.ContainsFunc(routesOf(r.host, router), func(r Route) bool { return r.Public }) {
			setUp = append(setUp, route)
		}
	}
	if len(setUp) > 0 {
		return setUp
	}
	return all
}

// CutNode removes the node's address from an image that is named by path.
func (r Runtimes) CutNode(image string) (rest string, found bool) {
	address, rest, _ := strings.Cut(image, "/")
	if r.host.addr == "" || !r.host.isNode(address) {
		return image, false
	}
	return portInPath.ReplaceAllString(rest, "$1:$2/"), true
}
