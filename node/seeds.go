package node

import (
	"cmp"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshd-project/meshd/node/topology"
)

// seedTable has the other seeds that can be used now. Requests of clients read it, for which the
// table of all members is too large. It is safe for concurrent use.
type seedTable struct{ members sync.Map } // topology.Member by peer.ID

func (t *seedTable) up(m topology.Member) {
	if m.Seed {
		t.members.Store(m.ID, m)
	} else {
		t.down(m.ID)
	}
}

func (t *seedTable) down(id peer.ID) { t.members.Delete(id) }

// seedsWith returns the other seeds that speak a protocol, the nearest first.
func (n *node) seedsWith(p protocol.ID) (seeds []topology.Member) {
	for _, v := range n.seeds.members.Range {
		if m, ok := v.(topology.Member); ok && n.speaks(m.ID, p) {
			seeds = append(seeds, m)
		}
	}
	slices.SortFunc(seeds, func(a, b topology.Member) int { return cmp.Compare(a.Distance(), b.Distance()) })
	return seeds
}

// speaks reports whether a peer has listed a protocol in libp2p's identify. In this way seeds tell
// what they do for others as soon as they are connected.
func (n *node) speaks(id peer.ID, p protocol.ID) bool {
	found, _ := n.host.Peerstore().FirstSupportedProtocol(id, p)
	return found != ""
}
