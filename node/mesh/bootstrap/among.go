package bootstrap

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/node/mesh/p2p"
)

const (
	// minLookupPause is the least time between two look-ups of a name that decide which nodes are
	// trusted.
	minLookupPause = time.Second
	maxRemembered  = 1024 // nodes in Bootstrapper.foundAt, and in Bootstrapper.unnamedSince
)

// NamedAmong returns those of nodes that are at one of the configured addresses. An address that a
// node claims only says where to look: the node has to answer there.
func (b *Bootstrapper) NamedAmong(ctx context.Context, nodes []peer.AddrInfo) []peer.ID {
	if len(nodes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, identifyLimit)
	defer cancel()
	targets := b.targetsFor(ctx, nodes)
	found := make([]peer.ID, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			if at := slices.IndexFunc(targets, func(t target) bool { return b.isAt(ctx, n, t) }); at >= 0 {
				b.foundAt.Add(n.ID, targets[at].addr)
				found[i] = n.ID
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(found, func(id peer.ID) bool { return id == "" })
}

// targetsFor returns configured addresses, including all at which one of nodes may be. It normally
// reuses a look-up for namedTTL. But a node that the look-up lacks may be new, so targetsFor then
// looks the names up again. It does so at once the first time, and less often the longer that node
// has been missing.
func (b *Bootstrapper) targetsFor(ctx context.Context, nodes []peer.AddrInfo) []target {
	ips := make(map[netip.Addr]bool)
	for _, n := range nodes {
		for _, a := range slices.Concat(n.Addrs, b.AddrsOf(n.ID)) {
			ips[p2p.IPOf(a)] = true
		}
	}
	wanted := func(e endpoint) bool { return e.id != "" || ips[e.addr.Addr()] }
	targets := b.trustedTargets(ctx, need{namedTTL, lacksNothing}, wanted)
	maxAge := namedTTL
	for _, n := range nodes {
		if mayBeAmong(n, targets) {
			b.unnamedSince.Remove(n.ID)
		} else if since, known, _ := b.unnamedSince.PeekOrAdd(n.ID, time.Now()); known {
			maxAge = min(maxAge, time.Since(since)/4)
		} else {
			maxAge = 0
		}
	}
	if maxAge == namedTTL {
		return targets
	}
	lacks := func(name *hostName) bool {
		found := slices.Concat(targets, name.targets(wanted))
		return slices.ContainsFunc(nodes, func(n peer.AddrInfo) bool { return !mayBeAmong(n, found) })
	}
	return b.trustedTargets(ctx, need{max(maxAge, minLookupPause), lacks}, wanted)
}

// mayBeAmong reports whether a node may be at any of the targets.
func mayBeAmong(n peer.AddrInfo, targets []target) bool {
	return slices.ContainsFunc(targets, func(t target) bool { return mayBeAt(n, t) })
}

// mayBeAt reports whether a target has the id of a node, or an IP address that the node claims.
func mayBeAt(n peer.AddrInfo, t target) bool {
	if t.id != "" {
		return t.id == n.ID
	}
	ip := p2p.IPOf(t.addr)
	return ip.IsValid() && slices.ContainsFunc(n.Addrs, func(a multiaddr.Multiaddr) bool { return p2p.IPOf(a) == ip })
}

// isAt reports whether a configured address leads to a node.
func (b *Bootstrapper) isAt(ctx context.Context, n peer.AddrInfo, t target) bool {
	if t.id == "" && mayBeAt(n, t) {
		t.id, _ = b.peerAt(ctx, t.addr)
	}
	return t.id == n.ID
}
