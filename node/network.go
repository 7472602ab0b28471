package node

import (
	"context"
	"net/netip"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// watchAddrs follows the addresses of this host until ctx is done. After a change the node tells the
// mesh, and dials at once whom it has lost.
func (n *node) watchAddrs(ctx context.Context) error {
	return n.ownAddrs.Run(ctx, n.host.Network(), func() {
		n.gossip.AddrsChanged()
		n.topology.Redial()
		n.bootstrap.TryLostSoon()
		n.reachWatch.AddrsChanged()
	})
}

// reachChanged tells the mesh and the exchange what members have found out about this node's ports.
func (n *node) reachChanged() {
	n.gossip.AddrsChanged()
	n.setRelay(n.gossip.Relay())
}

// forwarders and heard answer the libp2p host, which is made before the parts that know.

func (n *node) forwarders(to peer.ID) []peer.ID {
	if !n.isComplete() {
		return nil
	}
	return n.topology.Forwarders(to)
}

func (n *node) heard(from netip.Addr, within time.Duration) bool {
	return n.isComplete() && n.exchange.Heard(from, within)
}
