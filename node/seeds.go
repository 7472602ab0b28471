package node

import (
	"cmp"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshd-project/meshd/node/mesh/topology"
)

// seedTable has the other seeds that can be used now. It exists because the table of all members
// is too large to read for each request of a client. It is safe for concurrent use.
type seedTable struct {
	host    host.Host
	members sync.Map // topology.Member by peer.ID
}

// up notes a member that can be used, and reports whether it is a new seed.
func (t *seedTable) up(m topology.Member) (isNew bool) {
	if !m.Seed {
		t.down(m.ID)
		return false
	}
	_, known := t.members.Swap(m.ID, m)
	return !known
}

func (t *seedTable) down(id peer.ID) { t.members.Delete(id) }

func (t *seedTable) all() (seeds []peer.AddrInfo) {
	for _, v := range t.members.Range {
		if m, ok := v.(topology.Member); ok {
			seeds = append(seeds, peer.AddrInfo{ID: m.ID, Addrs: m.Addrs})
		}
	}
	return seeds
}

// with returns the other seeds that speak a protocol, the nearest first.
func (t *seedTable) with(p protocol.ID) (seeds []topology.Member) {
	for _, v := range t.members.Range {
		if m, ok := v.(topology.Member); ok && t.speaks(m.ID, p) {
			seeds = append(seeds, m)
		}
	}
	slices.SortFunc(seeds, func(a, b topology.Member) int { return cmp.Compare(a.Distance(), b.Distance()) })
	return seeds
}

// speaks reports whether a peer has listed a protocol in libp2p's identify. In this way seeds tell
// what they do for others as soon as they are connected.
func (t *seedTable) speaks(id peer.ID, p protocol.ID) bool {
	found, _ := t.host.Peerstore().FirstSupportedProtocol(id, p)
	return found != ""
}
