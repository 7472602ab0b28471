package p2p

import (
	"errors"
	"math"
	"net"
	"net/netip"
	"syscall"
	"time"

	logging "github.com/ipfs/go-log/v2"
	coreconnmgr "github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/host/peerstore/pstoremem"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/libp2p/go-libp2p/x/rate"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/internal/sockets"
)

var log = logging.Logger("meshd/p2p")

// muxers are the stream multiplexers that the host offers to peers, also during the TLS handshake.
var muxers = []upgrader.StreamMuxer{{ID: yamux.ID, Muxer: quietYamux()}}

// quietYamux returns yamux with fewer pings. yamux sends pings to measure the round-trip time, from
// which it chooses the size of its windows. One measurement at the start is good enough for that.
// The keep-alive makes sure that something is written to an idle connection, too (see silent.go).
func quietYamux() *yamux.Transport {
	config := *yamux.DefaultTransport
	config.MeasureRTTInterval = time.Hour
	return &config
}

// HostConfig is the configuration of a host.
type HostConfig struct {
	Key      crypto.PrivKey
	Agent    Agent // what peers learn about this node
	MeshKeys *Keyring
	Listen   []multiaddr.Multiaddr
	Addrs    *AddrFilter
	Own      *OwnAddrs                   // nil: those of the interfaces at the start that pass Addrs
	Gate     coreconnmgr.ConnectionGater // nil: admit everybody with the mesh key
	MaxPeers int
	Limits   *pace.Limits    // rate limits, which also apply to control messages; nil: none
	Network  sockets.Network // nil: that of the kernel

	// Forwarders returns the members to ask, in order, for a connection to a peer that this node
	// cannot dial. nil: none.
	Forwarders func(to peer.ID) []peer.ID
	// Heard reports whether anything has come from an address lately, on connections other than
	// libp2p's. Pieces can fill the queues of a link so that acknowledgements take seconds. nil:
	// no.
	Heard func(from netip.Addr, within time.Duration) bool
	// Silent is called repeatedly for a peer whose host has sent nothing for a while, although
	// this node dials it. It must not block. It may be nil.
	Silent func(peer.ID)
}

// NewHost makes a libp2p host with TCP, TLS and yamux under the mesh key, and without NAT
// mapping, AutoNAT and QUIC, which libp2p.New would link (11 MB of binary). It listens
// on all addresses or fails, except that it leaves out IPv6 on a host without it.
func NewHost(c HostConfig) (_ host.Host, err error) {
	if c.Limits == nil {
		c.Limits = new(pace.Limits)
	}
	if c.Own == nil {
		c.Own = NewOwnAddrs(c.Addrs, netip.AddrPort{}, c.Network)
	}
	if c.Forwarders == nil {
		c.Forwarders = func(peer.ID) []peer.ID { return nil }
	}
	if c.Heard == nil {
		c.Heard = func(netip.Addr, time.Duration) bool { return false }
	}
	if c.Silent == nil {
		c.Silent = func(peer.ID) {}
	}
	id, err := peer.IDFromPrivateKey(c.Key)
	if err != nil {
		return nil, err
	}
	ps, err := pstoremem.NewPeerstore()
	if err != nil {
		return nil, err
	}
	var closers []func() error
	closers = append(closers, ps.Close)
	defer func() {
		for i := len(closers) - 1; err != nil && i >= 0; i-- {
			err = errors.Join(err, closers[i]())
		}
	}()
	if err := errors.Join(ps.AddPrivKey(id, c.Key), ps.AddPubKey(id, c.Key.GetPublic())); err != nil {
		return nil, err
	}
	rm, err := newResourceManager(c.MaxPeers)
	if err != nil {
		return nil, err
	}
	closers = append(closers, rm.Close)
	bus := eventbus.NewBus()
	sw, err := swarm.NewSwarm(id, ps, bus,
		swarm.WithConnectionGater(c.Gate),
		swarm.WithResourceManager(rm),
		swarm.WithDialTimeout(10*time.Second),
		swarm.WithDialTimeoutLocal(5*time.Second),
		swarm.WithDialRanker(rankAddrs),
		swarm.WithUDPBlackHoleSuccessCounter(nil),
		swarm.WithIPv6BlackHoleSuccessCounter(nil),
		swarm.WithMetrics(controlTraffic{limits: c.Limits, network: c.Network}),
	)
	if err != nil {
		return nil, err
	}
	closers = append(closers, sw.Close)
	up, err := newUpgrader(c, sw, rm)
	if err != nil {
		return nil, err
	}
	if err := addTCP(sw, up, rm, c.Network); err != nil {
		return nil, err
	}
	sw.Notify(&network.NotifyBundle{ConnectedF: testOlderConns})
	cm, err := connmgr.NewConnManager(c.MaxPeers, c.MaxPeers+c.MaxPeers/4, connmgr.WithGracePeriod(time.Minute))
	if err != nil {
		return nil, err
	}
	closers = append(closers, cm.Close)
	if err := listen(sw, c.Listen); err != nil {
		return nil, err
	}
	nw := newTCPNetwork(sw)
	h, err := basichost.NewHost(nw, &basichost.HostOpts{
		EventBus: bus, ConnManager: cm, EnablePing: true, UserAgent: c.Agent.String(), ProtocolVersion: meshproto.Name,
		AddrsFactory: func([]multiaddr.Multiaddr) []multiaddr.Multiaddr { return c.Own.list(nw.ListenAddresses()) },
	})
	if err != nil {
		return nil, err
	}
	closers = append(closers, h.Close)
	if err := addForwarding(h, sw, up, c); err != nil {
		return nil, err
	}
	h.Start()
	return h, nil
}

// listen listens on all addresses. It skips /ip6/:: and /ip6/::1 if the host has no IPv6, unless
// that leaves none.
func listen(sw *swarm.Swarm, addrs []multiaddr.Multiaddr) error {
	var skipped error
	open := 0
	for _, a := range addrs {
		err := sw.AddListenAddr(a)
		if err == nil {
			open++
			continue
		}
		err = sockets.ListenError("p2p-addr", a.String(), err)
		ip, _ := manet.ToIP(a)
		general := ip.Equal(net.IPv6unspecified) || ip.Equal(net.IPv6loopback)
		if !general || !errors.Is(err, syscall.EAFNOSUPPORT) && !errors.Is(err, syscall.EADDRNOTAVAIL) {
			return err
		}
		log.Debugw("no IPv6 on this host", "addr", a, "err", err)
		skipped = err
	}
	if open == 0 {
		return skipped
	}
	return nil
}

func newUpgrader(c HostConfig, n network.Network, rm network.ResourceManager) (*privateUpgrader, error) {
	security, err := newTLSSecurity(c.Key)
	if err != nil {
		return nil, err
	}
	// The upgrader gets no mesh key, because privateUpgrader encrypts the connections.
	up, err := upgrader.New([]sec.SecureTransport{security}, muxers, nil, rm, c.Gate)
	return &privateUpgrader{up, c.MeshKeys, &silentConns{n, c.Heard, c.Silent}}, err
}

// connectTimeout is how long a TCP connection may take to open, without the handshakes above it.
const connectTimeout = 5 * time.Second

func addTCP(sw *swarm.Swarm, up *privateUpgrader, rm network.ResourceManager, virtual sockets.Network) error {
	dialer := func(multiaddr.Multiaddr) (tcp.ContextDialer, error) { return eagerDialer{}, nil }
	t, err := tcp.NewTCPTransport(up, rm, nil, tcp.DisableReuseport(), tcp.WithDialerForAddr(dialer), tcp.WithConnectionTimeout(connectTimeout))
	if err != nil {
		return err
	}
	if virtual != nil {
		return sw.AddTransport(&privateTransport{&virtualTransport{t, virtual, up, rm}, up.keys})
	}
	return sw.AddTransport(&privateTransport{t, up.keys})
}

// maxConns returns how many connections a host accepts. Two nodes that dial each other at once have two
// connections for a while.
func maxConns(maxPeers int) int { return 2*maxPeers + 64 }

// newResourceManager limits what one peer and all peers together may use. libp2p's defaults would
// stop a seed at 252 inbound connections, and at 8 from one IP address.
func newResourceManager(maxPeers int) (network.ResourceManager, error) {
	conns := rcmgr.LimitVal(maxConns(maxPeers))
	// yamux reserves a window for each stream without allocating it, and closes the whole
	// connection if the reservation is refused. So the limit is twice the initial windows of all
	// streams. The second half lets windows grow.
	streams := conns * 64
	windows := 2 * rcmgr.LimitVal64(streams) * rcmgr.LimitVal64(yamux.DefaultTransport.InitialStreamWindowSize)
	limits := rcmgr.PartialLimitConfig{
		System: rcmgr.ResourceLimits{
			Conns: conns, ConnsInbound: conns, ConnsOutbound: conns, FD: conns,
			Streams: streams, StreamsInbound: conns * 48, StreamsOutbound: conns * 48,
			Memory: windows,
		},
		Transient: rcmgr.ResourceLimits{ // until handshake and protocol negotiation are done
			Conns: conns, ConnsInbound: conns, ConnsOutbound: conns, FD: conns,
			Streams: conns * 8, StreamsInbound: conns * 8, StreamsOutbound: conns * 8, Memory: 128 << 20,
		},
		PeerDefault: rcmgr.ResourceLimits{
			Conns: 8, ConnsInbound: 8, ConnsOutbound: 8, FD: 8,
			Streams: 512, StreamsInbound: 256, StreamsOutbound: 512, Memory: 64 << 20,
		},
	}
	all4, all6 := netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")
	return rcmgr.NewResourceManager(
		rcmgr.NewFixedLimiter(limits.Build(rcmgr.InfiniteLimits)),
		rcmgr.WithMetricsDisabled(),
		rcmgr.WithNetworkPrefixLimit(
			[]rcmgr.NetworkPrefixLimit{{Network: all4, ConnCount: math.MaxInt}},
			[]rcmgr.NetworkPrefixLimit{{Network: all6, ConnCount: math.MaxInt}},
		),
		rcmgr.WithConnRateLimiters(&rate.Limiter{GlobalLimit: rate.Limit{}}), // no limit: many nodes start at once
	)
}
