package node

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/node/mesh/outdated"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

// guardOutdated keeps peers of another protocol from waiting for this node, until ctx is done.
func (m *mesh) guardOutdated(ctx context.Context) error {
	guard := outdated.Guard{Host: m.host, Zone: m.zone.Name, Tunnel: hasTunnel(m.cfg), Greet: m.gossip.GreetOutdated}
	return guard.Run(ctx)
}

func (m *mesh) outdatedPeers() []outdated.Peer { return outdated.Peers(m.host) }

// withOutdated adds the peers of another protocol to the members that a starting node waits for.
// The first node that is upgraded finds only such peers, and its clients need not wait for more.
func (m *mesh) withOutdated(members []topology.Member) []topology.Member {
	for range m.outdatedPeers() {
		members = append(members, topology.Member{Connected: true})
	}
	return members
}

// usable returns the trusted nodes without those that speak another protocol.
func (t tagPeers) usable(ctx context.Context) []peer.ID {
	return slices.DeleteFunc(t.all(ctx), func(id peer.ID) bool { return outdated.Is(t.mesh.host, id) })
}
