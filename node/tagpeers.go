package node

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

// tagPeersBootstrap in --tag-peers stands for the nodes at the addresses in --bootstrap.
const tagPeersBootstrap = "bootstrap"

// tagPeers knows the nodes that this node trusts: to resolve tags, and with private images.
type tagPeers struct {
	names []string // from --tag-peers
	mesh  *mesh
}

func (m *mesh) trusted() tagPeers { return tagPeers{m.cfg.Mirror.TagPeers, m} }

// has reports whether a node is trusted.
func (t tagPeers) has(ctx context.Context, id peer.ID) bool {
	return len(t.among(ctx, []peer.AddrInfo{{ID: id}})) > 0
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

// among returns the trusted nodes among nodes. They need not be known members, because a node of a
// large mesh knows few members of other zones.
func (t tagPeers) among(ctx context.Context, nodes []peer.AddrInfo) (out []peer.ID) {
	var others []peer.AddrInfo
	for _, p := range nodes {
		if slices.Contains(t.names, p.ID.String()) {
			out = append(out, p.ID)
		} else if slices.Contains(t.names, tagPeersBootstrap) && !t.isLost(p.ID) {
			addrs := slices.Concat(p.Addrs, t.addrs(p.ID), t.mesh.host.Peerstore().Addrs(p.ID))
			others = append(others, peer.AddrInfo{ID: p.ID, Addrs: addrs})
		}
	}
	return append(out, t.mesh.bootstrap.NamedAmong(ctx, others)...)
}

// addrs returns the addresses at which a trusted node can be dialed.
func (t tagPeers) addrs(id peer.ID) []multiaddr.Multiaddr {
	m, _ := t.mesh.topology.Member(id)
	return slices.Concat(m.Addrs, t.mesh.bootstrap.AddrsOf(id))
}

// isLost reports whether a node has stopped answering, and is a member no more.
func (t tagPeers) isLost(id peer.ID) bool {
	_, isMember := t.mesh.topology.Member(id)
	return !isMember && t.mesh.topology.IsDown(id)
}
