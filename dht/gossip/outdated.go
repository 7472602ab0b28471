package gossip

import (
	"context"
	"io"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/ask"
)

// outdatedHelloProtocol is the hello of nodes up to protocol 9. It has the layout of today's.
const outdatedHelloProtocol = "/meshd/hello/3"

// GreetOutdated tells a connected node of protocol 9 or before that this node has left. With asSeed
// it tells it that this node is a seed without a data port. Neither node learns of other members.
// Package node/mesh/outdated has the reasons.
func (g *Gossip) GreetOutdated(ctx context.Context, id peer.ID, asSeed bool) error {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "hello"), helloTimeout)
	defer cancel()
	p := g.presence()
	p.Member = Member{ID: p.ID, Zone: p.Zone, Inferred: p.Inferred, Addrs: p.Addrs, Seed: asSeed}
	p.Leaving = !asSeed
	return ask.Peer(ctx, g.host, id, outdatedHelloProtocol, func(s io.ReadWriter) error {
		return sendBareHello(s, p)
	})
}
