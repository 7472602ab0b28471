package topology

import (
	"cmp"
	"math/rand/v2"
	"net/netip"
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// maxForwarders is how many members are asked, one after the other, to forward a connection.
const maxForwarders = 8

// path is how this node is connected to a peer. It is the zero value if it is not.
type path struct {
	remote netip.Addr // the peer's address on a direct connection
	dialed bool       // this node dialed that address
	via    peer.ID    // the member that forwards, if there is no direct connection
}

// pathOf returns the path of the best of these connections: a direct one before a forwarded one,
// and one that this node dialed before others, because its address is known to work.
func pathOf(conns []network.Conn) (p path) {
	for _, c := range conns {
		via, dialed := p2p.Forwarder(c.RemoteMultiaddr()), c.Stat().Direction == network.DirOutbound
		switch {
		case c.IsClosed():
		case via == "" && (dialed || !p.dialed):
			p = path{remote: p2p.IPOf(c.RemoteMultiaddr()), dialed: dialed}
		case !p.remote.IsValid():
			p.via = via
		}
	}
	return p
}

// isDirect reports whether this node is connected to the peer without a member between them.
func (e *entry) isDirect() bool { return e.connected && e.path.via == "" }

// saysUnreachable reports whether a member says that others cannot dial it.
func saysUnreachable(g gossip.Member) bool { return slices.ContainsFunc(g.Addrs, p2p.ViaMember.Equal) }

// openZones returns the zones that have a member which could forward for this node. mu is held.
func (m *Map) openZones() map[string]bool {
	open := map[string]bool{}
	for _, e := range m.active {
		if e.known && e.isDirect() && !open[e.member.Zone] && !saysUnreachable(e.member) {
			open[e.member.Zone] = true
		}
	}
	return open
}

// Route says how to get pieces from a member. unreachable means that the member says that others
// cannot dial it. forwarded means that another member has to forward the pieces. That is the case
// if the control connection is forwarded, unless the member can dial this node.
func (m *Map) Route(id peer.ID) (unreachable, forwarded bool) {
	closedHere := slices.ContainsFunc(m.host.Addrs(), p2p.ViaMember.Equal)
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.peers[id]; e != nil {
		unreachable = saysUnreachable(e.member)
		forwarded = e.path.via != "" && (closedHere || !unreachable)
	}
	return unreachable, forwarded
}

// Forwarders returns the members that may be connected to both this node and a peer. Members in
// the zone of either node come first, so that bytes cross no link between zones needlessly. Then
// come those that are most likely connected to the peer. Members of equal rank are in random
// order, which spreads the load.
func (m *Map) Forwarders(to peer.ID) []peer.ID {
	m.mu.Lock()
	defer m.mu.Unlock()
	target := cmp.Or(m.peers[to], new(entry))
	var list []*entry
	for id, e := range m.peers {
		if id != to && e.known && e.isDirect() {
			list = append(list, e)
		}
	}
	rank := func(e *entry) int {
		onTheWay := e.member.Zone == target.member.Zone || e.member.Zone == m.cfg.Zone
		knownToAll := len(m.peers) < m.cfg.Sizes.Small || e.member.Seed || e.member.Relay
		switch {
		case saysUnreachable(e.member):
			return 5
		case onTheWay && (knownToAll || e.id == target.path.via):
			return 0
		case e.id == target.path.via:
			return 1
		case knownToAll:
			return 2
		case onTheWay:
			return 3
		}
		return 4
	}
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	slices.SortStableFunc(list, func(a, b *entry) int { return cmp.Compare(rank(a), rank(b)) })
	out := make([]peer.ID, min(len(list), maxForwarders))
	for i := range out {
		out[i] = list[i].id
	}
	if via := target.path.via; via != "" && len(out) > 0 && !slices.Contains(out, via) {
		out[len(out)-1] = via // it is certain to reach the peer
	}
	return out
}
