package node

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Special values of --tag-peers.
const (
	tagPeersBootstrap = "bootstrap" // the nodes at the addresses in --bootstrap
	tagPeersNone      = "none"
)

// tagPeers knows the nodes that this node trusts with what a tag names.
type tagPeers struct {
	names []string // from --tag-peers
	mesh  *mesh
}

// all returns the trusted nodes.
func (t tagPeers) all(ctx context.Context) []peer.ID {
	var out []peer.ID
	for _, s := range t.names {
		switch id, err := peer.Decode(s); {
		case s == tagPeersBootstrap:
			out = append(out, t.mesh.bootstrap.Named(ctx)...)
		case err == nil:
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// among returns those of some nodes that are trusted.
func (t tagPeers) among(ctx context.Context, nodes []peer.AddrInfo) (out []peer.ID) {
	var others []peer.AddrInfo
	for _, p := range nodes {
		if slices.Contains(t.names, p.ID.String()) {
			out = append(out, p.ID)
		} else if m, ok := t.mesh.topology.Member(p.ID); ok && slices.Contains(t.names, tagPeersBootstrap) {
			others = append(others, peer.AddrInfo{ID: p.ID, Addrs: slices.Concat(p.Addrs, m.Addrs)})
		}
	}
	return append(out, t.mesh.bootstrap.NamedAmong(ctx, others)...)
}
