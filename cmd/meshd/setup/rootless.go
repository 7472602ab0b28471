package setup

import (
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/safetext"
)

// hostLoopback is where a rootless docker with a network of its own reaches the host's loopback. In
// the host's network, this address is another machine.
const hostLoopback = "10.0.2.2"

var errNeedsSudo = errors.New("run this command with sudo. If you mean a rootless docker, start it first")

const closedNetworkAdvice = `this rootless docker has a network of its own, which does not reach the node. Upgrade to docker 29.5, or run (docker 26 and later):
  systemctl --user edit docker
    [Service]
    Environment=DOCKERD_ROOTLESS_ROOTLESSKIT_DISABLE_HOST_LOOPBACK=false
  systemctl --user restart docker
All containers of this user then reach what listens on the host's loopback. Then run setup again`

// forRootless returns the host with the address at which a rootless docker reaches the node.
func (h host) forRootless(network daemons.Network) host {
	if hostOf(h.addr) == hostLoopback {
		h.local = net.JoinHostPort("127.0.0.1", h.port())
	}
	switch {
	case !isLoopback(h.local), network == daemons.NoNetwork:
	case network == daemons.HostNetwork:
		h.addr = h.local
	default: // on docker's own loopback, a container could respond in place of the node
		h.addr = net.JoinHostPort(hostLoopback, h.port())
	}
	return h
}

// checkRootless returns an error unless this user has a docker that can reach the node. It is more
// lenient with a user who gives hostLoopback as the address. That user may open docker's network
// later, or start a docker that is too old for the host's network.
func (h host) checkRootless(daemon daemons.Docker, notes io.Writer) error {
	given := hostOf(h.addr) == hostLoopback
	if !given && !h.isLoopback() {
		return nil
	}
	switch daemon.Network {
	case daemons.HostNetwork:
		if given {
			safetext.Fprintf(notes, "note: this docker is in the host's network, so setup uses %s\n", h.forRootless(daemon.Network).addr)
		}
		return nil
	case daemons.NoNetwork:
		if !given || !daemon.PredatesHostNetwork() {
			return errNeedsSudo
		}
	case daemons.ClosedNetwork:
		if !given {
			return errors.New(closedNetworkAdvice)
		}
		fmt.Fprintln(notes, "note: "+closedNetworkAdvice)
	}
	safetext.Fprintf(notes, "note: this docker reaches the node at %s. Since 29.5, docker is in the host's network by default. "+
		"Run setup again right after that change, because this address is then another machine\n", hostLoopback)
	return nil
}

// formerURLs returns the mirrors that an earlier setup would have given to a rootless docker in the
// other kind of network. There are none if the node is not on loopback.
func (h host) formerURLs() []string {
	switch {
	case hostOf(h.addr) == hostLoopback:
		return host{addr: h.local}.urls()
	case h.isLoopback():
		return host{addr: net.JoinHostPort(hostLoopback, h.port())}.urls()
	}
	return nil
}
