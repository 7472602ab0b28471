package node

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
)

// watchAddrs follows the addresses of this host until ctx is done. After a change the node tells
// the mesh, and dials at once whom it has lost.
func (n *node) watchAddrs(ctx context.Context) error {
	return n.ownAddrs.Run(ctx, n.host.Network(), func() {
		n.gossip.AddrsChanged()
		n.topology.Redial()
		n.bootstrap.TryLostSoon()
		n.reachWatch.AddrsChanged()
	})
}

// reachChanged tells the mesh and the exchange what members have found out about this node's
// ports.
func (n *node) reachChanged() {
	n.gossip.AddrsChanged()
	n.setSelf()
}

// lookupHost is the host as the DHT sees it. A lookup waits for each node that it dials, and a
// pull for the lookup. So a dial to a member that is known to be down fails at once.
type lookupHost struct {
	host.Host
	isDown func(peer.ID) bool
}

// Connect implements host.Host.
func (h lookupHost) Connect(ctx context.Context, to peer.AddrInfo) error {
	if h.isDown(to.ID) {
		return errors.New("the member does not answer")
	}
	return h.Host.Connect(ctx, to)
}

// forwarders, heard and hostSilent serve the libp2p host, which is made before the parts that know.

func (n *node) forwarders(to peer.ID) []peer.ID {
	if !n.isComplete() {
		return nil
	}
	return n.topology.Forwarders(to)
}

func (n *node) heard(from netip.Addr, within time.Duration) bool {
	return n.isComplete() && n.exchange.Heard(from, within)
}

func (n *node) hostSilent(id peer.ID) {
	if n.isComplete() {
		n.exchange.HostSilent(id)
	}
}
