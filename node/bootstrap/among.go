package bootstrap

import (
	"context"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// maxCompared is how many configured addresses NamedAmong looks at.
const maxCompared = 1 << 14

// NamedAmong returns those of some nodes that are at any of the configured addresses now. The
// addresses that a node claims only say where to look: it has to answer there.
func (b *Bootstrapper) NamedAmong(ctx context.Context, nodes []peer.AddrInfo) []peer.ID {
	if len(nodes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, identifyLimit)
	defer cancel()
	targets, _ := b.firstTargets(ctx, maxCompared, b.resolveOrRecall)
	found := make([]peer.ID, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			if slices.ContainsFunc(targets, func(t target) bool { return b.isAt(ctx, n, t) }) {
				found[i] = n.ID
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(found, func(id peer.ID) bool { return id == "" })
}

// isAt reports whether a configured address leads to a node.
func (b *Bootstrapper) isAt(ctx context.Context, n peer.AddrInfo, t target) bool {
	if t.id != "" {
		return t.id == n.ID
	}
	ip, err := manet.ToIP(t.addr)
	if err != nil || !slices.ContainsFunc(n.Addrs, func(a multiaddr.Multiaddr) bool {
		claimed, _ := manet.ToIP(a)
		return ip.Equal(claimed)
	}) {
		return false
	}
	id, _ := b.peerAt(ctx, t.addr)
	return id == n.ID
}
