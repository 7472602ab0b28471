package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/sudo"
)

// client is a program or a service through which somebody pulls images.
type client struct {
	name, variant string // as in Route
	router
	daemons.Puller
	// takesAnyLogin means that the client treats a made-up login like a real one. The others look
	// for a login under the mirror's name, so they have to use their own.
	takesAnyLogin bool
	unasked       fault // why it cannot pull now; empty if it can
	// fromNode pulls images that are named by the node's address. It is nil if the client cannot.
	fromNode daemons.Puller

	// How to restart a service, by a command or else by hand.
	restartCommand, restartAdvice string
}

const (
	rootlessVariant = "rootless"
	serviceVariant  = "service"
	crioSocket      = "/run/crio/crio.sock"
)

// loginFor returns the login with which the client proves the route of private pulls.
func (c client) loginFor(r Route) daemons.Login {
	hasSettingsLogin := c.name == "containerd" && r.loggedIn
	if c.takesAnyLogin && !hasSettingsLogin {
		return daemons.MadeUpLogin
	}
	return daemons.StoredLogin
}

// checked returns the client, with the reason if it cannot pull.
func (h host) checked(ctx context.Context, c client) client {
	ctx, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()
	switch {
	case h.root != "/":
		c.unasked = fault{"setup was run with --root", "meshd doctor  # on the running host"}
	case h.inPod:
		c.unasked = fault{why: "setup runs in a pod"}
	case h.files != nil:
		c.unasked = fault{why: "--dry-run lets no client pull"}
	case isOnlyTheCallers(c.name):
		c.unasked = fault{"the program " + c.name + " belongs to the user who has run sudo, so root does not run it", "meshd doctor  # without sudo"}
	default:
		c.unasked = c.whyUnusable(c.Check(ctx))
	}
	return c
}

// leanFault is the reason why a lean build does not check containerd and CRI-O.
var leanFault = fault{daemons.ErrLean.Error(), "meshd doctor  # with a release of meshd, or after `make build`"}

// whyUnusable explains the error of the client's Check.
func (c client) whyUnusable(err error) fault {
	switch {
	case err == nil:
		return fault{}
	case errors.Is(err, daemons.ErrLean):
		return leanFault
	}
	return fault{c.name + " does not respond", "start " + c.name + ", and run: meshd doctor"}
}

// working returns those clients that can pull, or that may be able to although this build cannot
// ask them. If there is none, it returns the first.
func working(clients ...client) []client {
	isOut := func(c client) bool { return c.cannotPull() && c.unasked != leanFault }
	if found := slices.DeleteFunc(slices.Clone(clients), isOut); len(found) > 0 {
		return found
	}
	return clients[:1]
}

func (c client) cannotPull() bool { return c.unasked.why != "" }

func isInstalled(program string) bool {
	_, err := sudo.LookPath(program)
	return err == nil
}

// isOnlyTheCallers reports whether every program of this name on the PATH belongs to the user who
// has run sudo. Root must not run such a program.
func isOnlyTheCallers(program string) bool {
	_, err := exec.LookPath(program)
	isClient := program != "containerd" && program != "crio"
	return isClient && err == nil && !isInstalled(program)
}

// dockerClient returns whatever the command docker is.
func dockerClient(ctx context.Context, h host, install dockerInstall, daemon daemons.Docker) client {
	c := client{name: "docker", Puller: daemons.Program{"docker"}}
	switch {
	case h.root == "/" && daemons.DockerIsPodman(ctx):
		c.router = dockerAsPodman{newContainersRouter(ctx, h, "podman")}
	case daemon.Rootless && !install.rootless:
		c.variant = rootlessVariant
		c.router = newOtherRouter(h, "run `meshd setup docker` as its user, without sudo")
	default:
		c.router = newDockerRouter(ctx, h, install, daemon)
		c.takesAnyLogin = true
		if daemon.Rootless {
			c.variant = rootlessVariant
		}
	}
	return h.checked(ctx, c)
}

// containerdClients returns containerd as Kubernetes uses it, and nerdctl.
func containerdClients(ctx context.Context, h host, r containerdRouter) []client {
	cri := client{name: "containerd", router: r, Puller: daemons.CRI(r.socket()), takesAnyLogin: true}
	cri = h.checked(ctx, cri)
	if r.config.off() && h.root == "/" && h.files == nil {
		cri.unasked = fault{"containerd serves no Kubernetes, and nerdctl is not installed", "give ctr the flag --hosts-dir"}
	}
	nerdctl := client{name: "nerdctl", router: r.forNerdctl(), Puller: daemons.Program{"nerdctl"}}
	return working(cri, h.checked(ctx, nerdctl))
}

// podmanClients returns the command podman, and this user's running services.
func podmanClients(ctx context.Context, h host) []client {
	r := newContainersRouter(ctx, h, "podman")
	newClient := func(program ...string) client {
		return client{name: "podman", router: r, Puller: daemons.Program(program), fromNode: daemons.PodmanWithoutTLS(program)}
	}
	all := []client{h.checked(ctx, newClient("podman"))}
	if all[0].cannotPull() {
		return all
	}
	for _, s := range daemons.PodmanServices() {
		c := newClient("podman", "--url", s.URL)
		c.variant = serviceVariant
		switch {
		case s.Unit == "":
			c.restartAdvice = fmt.Sprintf("restart `podman system service`, which is process %d", s.PID)
		case h.isRootless():
			c.restartCommand = "systemctl --user restart " + shellWord(s.Unit)
		default:
			c.restartCommand = "systemctl restart " + shellWord(s.Unit)
		}
		all = append(all, h.checked(ctx, c))
	}
	return all
}

func crioClient(ctx context.Context, h host) client {
	return h.checked(ctx, client{name: "crio", router: newContainersRouter(ctx, h, "crio"), Puller: daemons.CRI(crioSocket)})
}

// otherClient returns a program whose runtime setup cannot configure, if it works.
func otherClient(ctx context.Context, h host, program, advice string) []client {
	c := client{name: program, router: newOtherRouter(h, advice), Puller: daemons.Program{program}, takesAnyLogin: program == "crictl"}
	if h.isRootless() {
		c.variant = rootlessVariant
	}
	return slices.DeleteFunc([]client{h.checked(ctx, c)}, client.cannotPull)
}

// otherRouter is for a client whose files setup does not read.
type otherRouter struct {
	loggedIn []string
	advice   string // for a bypass
}

func newOtherRouter(h host, advice string) otherRouter {
	return otherRouter{readLogins(h.paths(ownDockerConfigs())...).registries(), advice}
}

func (o otherRouter) registries() []string      { return o.loggedIn }
func (o otherRouter) rootsRegistries() []string { return nil }

func (o otherRouter) route(registry, _ string) Route {
	r := Route{Registry: registry, PublicWay: NotChecked, PrivateWay: NotChecked, keepsLogin: "it sends its login only to the registry itself"}
	r.loggedIn = slices.Contains(o.loggedIn, registry)
	return r.bypassWithAdvice("it does not ask the node", o.advice)
}

// dockerAsPodman is for a command docker that is podman, or talks to podman's service.
type dockerAsPodman struct{ containersRouter }

func (d dockerAsPodman) route(registry, repository string) Route {
	r := d.containersRouter.route(registry, repository)
	if r.why != "" {
		r.why = "this docker is podman, and " + r.why
	}
	if strings.HasPrefix(os.Getenv("DOCKER_HOST"), "unix:") {
		r.unread = fault{"this docker talks to podman's service, which reads its mirrors only when it starts", ""}
	}
	return r
}
