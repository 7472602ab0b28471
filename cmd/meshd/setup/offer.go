package setup

import (
	"context"
	"slices"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/oci"
)

// Offer is a client of this host that is not set up yet.
type Offer struct {
	Client  string   // docker, containerd, podman or crio
	Command []string // the words of the command that sets it up, beginning with meshd
}

// FindForJoin is like FindRuntimes. But if docker is stopped, it leaves out a containerd that has no
// images and is not set up, because that containerd is only there to run docker's containers.
func FindForJoin(ctx context.Context, admin *cli.AdminFlags) Runtimes {
	r := FindRuntimes(ctx, admin)
	if r.DockerIsStopped() {
		r.clients = slices.DeleteFunc(r.clients, func(c client) bool { return c.isUnusedContainerd(r.host) })
	}
	return r
}

// Offers returns the clients that root can set up, and whose files do not name the node. It lets no
// client pull. It leaves out a stopped docker, because only a running one shows all its flags: with
// --registry-mirror, a mirror in daemon.json would keep it from starting.
func (r Runtimes) Offers(ctx context.Context) (offers []Offer) {
	if r.admin == nil || r.host.isRootless() {
		return nil
	}
	clients := slices.Clone(r.clients)
	if isInstalled("podman") { // doctor leaves it out until it has images
		clients = append(clients, client{name: "podman", router: newContainersRouter(ctx, r.host, "podman")})
	}
	for _, family := range []string{"docker", "containerd", "podman", "crio"} {
		i := slices.IndexFunc(clients, func(c client) bool { return c.family() == family })
		if i >= 0 && !clients[i].isSetUp(r.host, oci.DockerHub) {
			offers = append(offers, Offer{Client: family, Command: r.host.commandWords(family)})
		}
	}
	return offers
}

// DockerIsStopped reports whether this host has a dockerd that does not respond. Routes has no
// rows for such a docker.
func (r Runtimes) DockerIsStopped() bool {
	return r.admin != nil && r.Docker.Version == "" && isInstalled("dockerd")
}

func (c client) isUnusedContainerd(h host) bool {
	router, ok := c.router.(containerdRouter)
	return ok && len(router.images()) == 0 && !c.isSetUp(h, oci.DockerHub)
}

// family returns the subcommand of setup that configures the client, "" if none does.
func (c client) family() string {
	switch c.router.(type) {
	case dockerRouter:
		return "docker"
	case containerdRouter:
		return "containerd"
	case containersRouter:
		return c.name
	}
	return ""
}
