package outdated

import (
	"cmp"
	"slices"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// Is reports whether a peer is connected, and has said that it speaks another protocol.
func Is(h host.Host, id peer.ID) bool {
	return p2p.SpeaksOtherProtocol(h.Peerstore(), id) && h.Network().Connectedness(id) == network.Connected
}

// Peer is a connected peer that speaks another protocol.
type Peer struct {
	ID peer.ID
	p2p.Agent
}

// Peers returns the connected peers that speak another protocol, ordered by id.
func Peers(h host.Host) (out []Peer) {
	for _, id := range h.Network().Peers() {
		if Is(h, id) {
			out = append(out, Peer{id, p2p.AgentOf(h.Peerstore(), id)})
		}
	}
	slices.SortFunc(out, func(a, b Peer) int { return cmp.Compare(a.ID, b.ID) })
	return out
}
