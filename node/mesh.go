package node

import (
	"fmt"
	"net"
	"os"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/dht"
	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/node/bootstrap"
	"github.com/meshd-project/meshd/node/p2p"
	"github.com/meshd-project/meshd/node/reach"
	"github.com/meshd-project/meshd/node/topology"
)

func (n *node) openHost() (err error) {
	listen, err := parseP2PAddrs(n.cfg.P2P.Addrs)
	if err != nil {
		return err
	}
	if listensOnIPv4Only(n.dataListener) {
		listen = slices.DeleteFunc(listen, isAnyIPv6) // peers that connect there would want pieces there too
	}
	if n.cfg.P2P.MeshKey == "" {
		listen = p2p.LoopbackOnly(listen)
	}
	hostname, err := os.Hostname()
	if err != nil {
		log.Warnw("cannot read the host name, peers will not see it", "err", err)
	}
	advertised, err := p2p.ParseAdvertised(n.cfg.P2P.Advertise)
	if err != nil {
		return fmt.Errorf("--advertise-addr: %w", err)
	}
	n.addrs = p2p.NewAddrFilter(listen)
	n.ownAddrs = p2p.NewOwnAddrs(n.addrs, advertised)
	n.host, err = p2p.NewHost(p2p.HostConfig{
		Key: n.key, Agent: p2p.Agent{Version: n.cfg.Version, Host: hostname}, MeshKeys: n.meshKeys,
		Listen: listen, Addrs: n.addrs, Gate: n.gate, MaxPeers: n.cfg.P2P.MaxPeers, Limits: n.limits,
		Own: n.ownAddrs, Forwarders: n.forwarders, Heard: n.heard, Silent: n.hostSilent,
	})
	if err != nil {
		return fmt.Errorf("start the libp2p host: %w", err)
	}
	n.onClose(n.host.Close)
	return nil
}

func parseP2PAddrs(addrs []string) ([]multiaddr.Multiaddr, error) {
	var out []multiaddr.Multiaddr
	for _, s := range addrs {
		a, err := p2p.ParseAddr(s)
		if err != nil {
			return nil, fmt.Errorf("--p2p-addr: %w", err)
		}
		out = append(out, a)
	}
	return out, nil
}

// openMesh makes the parts that find the members of the mesh and the providers of blobs.
func (n *node) openMesh() (err error) {
	n.topology = topology.New(n.host, topology.Config{
		Zone: n.zone.Name, Inferred: n.zone.IsInferred(), ZoneWindow: n.cfg.Topology.ZoneWindow, ZoneChanged: n.changeZone,
		Up:     func(m topology.Member) { n.seeds.up(m); n.setMember(m); n.reachWatch.MembersChanged() },
		Down:   func(id peer.ID) { n.seeds.down(id); n.exchange.RemoveMember(id) },
		Before: n.members.Load(),
	})
	n.members.Store(n.topology)
	dataHost, dataPort, err := advertisedDataAddr(n.dataListener, n.cfg.P2P)
	if err != nil {
		return err
	}
	n.gossip, err = gossip.New(n.host, gossip.Config{
		Zone: n.zone.Name, Inferred: n.zone.IsInferred(), Seed: n.cfg.Seed, DataHost: dataHost, DataPort: dataPort,
		Interval: n.cfg.Gossip.PresenceInterval, Coordinate: n.topology.Coordinate, AddrFilter: n.addrs.Others,
		MemberChanged: n.memberChanged, MemberLost: n.topology.RemoveMember, MemberLeft: n.topology.NoteGoodbye,
		RelayChanged: func(bool) { n.setSelf() },
		SelfSeen:     func(addrs []multiaddr.Multiaddr) { n.twins.suspect(addrs...) },
	})
	if err != nil {
		return err
	}
	n.onClose(n.gossip.Close)
	n.dht, err = dht.New(lookupHost{n.host, n.topology.IsDown}, dht.Config{
		Zone: n.zone.Name, Seed: n.cfg.Seed, Members: n.gossip, RecordTTL: n.cfg.DHT.RecordTTL,
		AddrFilter: n.addrs.Others, Bootstrap: n.connectedPeers,
	})
	if err != nil {
		return err
	}
	n.onClose(n.dht.Close)
	n.identifier, err = p2p.NewIdentifier(n.key, n.meshKeys)
	if err != nil {
		return err
	}
	n.reach = reach.New(reach.Config{
		Host: n.host, Member: n.topology.Member, Identify: n.identifier.PeerID, Serves: n.identifier.Serves, Strangers: n.meshKeys.Strangers,
	})
	n.onClose(n.reach.Close)
	n.reachWatch = reach.NewWatch(n.reach, reach.WatchConfig{Zone: n.zone.Name, Members: n.topology.Members, Own: n.ownAddrs, Changed: n.reachChanged})
	known := n.path(PeersFile)
	if n.cfg.P2P.MeshKey == "" {
		known = "" // they have a mesh key, so this node cannot join them
	}
	n.bootstrap, err = bootstrap.New(bootstrap.Config{
		Host: n.host, Specs: n.cfg.P2P.Bootstrap, PeersFile: known, Interval: n.cfg.P2P.BootstrapInterval,
		Connected: n.topology.Connected, Members: n.topology.Hosts, Entrances: n.topology.SetEntrances, Identify: n.identifier.PeerID,
		SelfSeen: func(a multiaddr.Multiaddr) { n.twins.suspect(a) },
	})
	return err
}

// memberChanged tells the topology what gossip has learned about a member, unless the member is
// revoked or not on the allow list.
func (n *node) memberChanged(m gossip.Member) {
	if n.gate.Admits(m.ID) {
		n.topology.SetMember(m)
	}
}

// setSelf tells the exchange the roles of this node.
func (n *node) setSelf() {
	n.settingSelf.Lock()
	defer n.settingSelf.Unlock()
	n.exchange.SetMember(swarm.Member{
		ID: swarm.PeerID(n.host.ID()), Zone: n.zone.Name, Seed: n.cfg.Seed, Relay: n.gossip.Relay(),
		Unreachable: n.ownAddrs.Unreachable(),
	}, "")
}

func (n *node) setMember(m topology.Member) {
	n.exchange.SetMember(swarm.Member{
		ID: swarm.PeerID(m.ID), Zone: m.Zone, Seed: m.Seed, Relay: m.Relay, RTT: m.Distance(), Unreachable: m.Unreachable,
		Forwarded: m.Unreachable && m.Via != "", Detour: m.Detour,
	}, m.DataAddr)
}

func (n *node) connectedPeers() []peer.AddrInfo {
	var out []peer.AddrInfo
	for _, m := range n.topology.Members() {
		if m.Connected {
			out = append(out, peer.AddrInfo{ID: m.ID, Addrs: m.Addrs})
		}
	}
	return out
}

func (n *node) connectedIDs() []peer.ID {
	var out []peer.ID
	for _, p := range n.connectedPeers() {
		out = append(out, p.ID)
	}
	return out
}

// dataHost returns the IP address of a member's data port, "" if it is not known.
func (n *node) dataHost(id peer.ID) string {
	m, _ := n.topology.Member(id)
	host, _, _ := net.SplitHostPort(m.DataAddr) // "" if DataAddr is
	return host
}
