package p2p

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/internal/sockets"
)

// interfacePoll is the time between two checks of this host's addresses. libp2p checks only once a
// minute.
const interfacePoll = time.Second

// ParseAdvertised parses the address that a node tells others: IP or IP:PORT. Without a port, the
// result has port 0. For "" it is the zero value.
func ParseAdvertised(s string) (netip.AddrPort, error) {
	if s == "" {
		return netip.AddrPort{}, nil
	}
	a, err := netip.ParseAddrPort(s)
	ip := a.Addr()
	if err != nil {
		ip, err = netip.ParseAddr(s)
	}
	if ip = ip.Unmap(); err != nil || !ip.IsGlobalUnicast() && !ip.IsLoopback() || ip.Zone() != "" {
		return netip.AddrPort{}, fmt.Errorf("%q: want IP or IP:PORT, at which other hosts reach this one", s)
	}
	return netip.AddrPortFrom(ip, a.Port()), nil
}

// IPOf returns the IP address with which a multiaddr begins, the zero Addr if it has none.
func IPOf(a multiaddr.Multiaddr) netip.Addr {
	raw, _ := manet.ToIP(a)
	ip, _ := netip.AddrFromSlice(raw)
	return ip.Unmap()
}

// OwnAddrs decides which addresses the node tells others: the one that the operator has set, or
// else those of its interfaces and those at which members have reached it from outside. Its
// methods may be called concurrently.
type OwnAddrs struct {
	filter     *AddrFilter
	advertised netip.AddrPort // not valid unless the operator has set it
	interfaces func() ([]multiaddr.Multiaddr, error)

	mu          sync.Mutex // guards the fields below
	local       []multiaddr.Multiaddr
	outside     []netip.Addr
	unreachable bool
	lost        LostAddr
}

// LostAddr is an IPv4 address that this host had, and told others. IPv6 addresses come and go all
// the time.
type LostAddr struct {
	IP netip.Addr
	At time.Time
}

// NewOwnAddrs returns the addresses of a node. advertised is a result of ParseAdvertised. virtual is
// nil for a node on the kernel's network.
func NewOwnAddrs(filter *AddrFilter, advertised netip.AddrPort, virtual sockets.Network) *OwnAddrs {
	o := &OwnAddrs{filter: filter, advertised: advertised, interfaces: interfacesOf(virtual)}
	o.readInterfaces()
	return o
}

// list returns the addresses to tell others. listen has those on which the node listens.
func (o *OwnAddrs) list(listen []multiaddr.Multiaddr) []multiaddr.Multiaddr {
	o.mu.Lock()
	local, outside, unreachable := o.local, o.outside, o.unreachable
	o.mu.Unlock()
	slices.SortFunc(listen, multiaddr.Multiaddr.Compare)
	resolved, _ := manet.ResolveUnspecifiedAddresses(listen, local) // fails if there is none
	slices.SortFunc(resolved, multiaddr.Multiaddr.Compare)
	out := o.filter.Own(slices.CompactFunc(resolved, multiaddr.Multiaddr.Equal))
	if o.advertised.IsValid() {
		out, outside = nil, []netip.Addr{o.advertised.Addr()}
	}
	for _, ip := range outside {
		port := o.advertised.Port()
		if port == 0 {
			port = PortFor(ip, listen)
		}
		a, err := manet.FromNetAddr(net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, port)))
		if err == nil && !slices.ContainsFunc(out, a.Equal) {
			out = append(out, a)
		}
	}
	if unreachable {
		out = append(out, ViaMember)
	}
	return out
}

// PortFor returns the port of the first TCP address with the IP version of ip, or else that of
// any. It is 0 if there is no TCP address.
func PortFor(ip netip.Addr, addrs []multiaddr.Multiaddr) (port uint16) {
	for _, a := range addrs {
		na, _ := manet.ToNetAddr(a)
		if tcp, ok := na.(*net.TCPAddr); ok {
			if port = uint16(tcp.Port); IPOf(a).Is4() == ip.Is4() {
				break
			}
		}
	}
	return port
}

// SetReach records what members have found out: at which addresses outside of this host they reach
// it, and whether they cannot dial it.
func (o *OwnAddrs) SetReach(outside []netip.Addr, unreachable bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.outside, o.unreachable = outside, unreachable
}

// Unreachable reports whether the node tells others that they cannot dial it.
func (o *OwnAddrs) Unreachable() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.unreachable
}

// IsAdvertised reports whether the operator has set the address that the node tells others.
func (o *OwnAddrs) IsAdvertised() bool { return o.advertised.IsValid() }

// IsLocal reports whether an interface of this host has an address.
func (o *OwnAddrs) IsLocal(ip netip.Addr) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return ip.IsLoopback() || hasIP(o.local, ip)
}

// Lost returns the last address that this host has lost, the zero value if there is none.
func (o *OwnAddrs) Lost() LostAddr {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.lost
}

func hasIP(addrs []multiaddr.Multiaddr, ip netip.Addr) bool {
	return slices.ContainsFunc(addrs, func(a multiaddr.Multiaddr) bool { return IPOf(a) == ip })
}

// Run follows the addresses of this host until ctx ends. It closes the connections of an address
// that is gone, which would otherwise hang. If the node has other addresses to tell, it calls
// changed.
func (o *OwnAddrs) Run(ctx context.Context, n network.Network, changed func()) error {
	for wait := interfacePoll; sleep.For(ctx, wait); {
		began, told := time.Now(), o.list(n.ListenAddresses())
		before := o.readInterfaces()
		wait = max(interfacePoll, 500*time.Since(began)) // a host may have thousands of addresses
		wait = min(wait, 5*interfacePoll)
		if before == nil {
			continue
		}
		o.giveUpLost(n, before, told)
		if !slices.EqualFunc(told, o.list(n.ListenAddresses()), multiaddr.Multiaddr.Equal) {
			changed()
		}
	}
	return nil
}

// readInterfaces reads the addresses of this host. If they have changed, it returns the old ones.
func (o *OwnAddrs) readInterfaces() (before []multiaddr.Multiaddr) {
	now, err := o.interfaces()
	o.mu.Lock()
	defer o.mu.Unlock()
	if err != nil && o.local == nil {
		log.Warnw("cannot read the addresses of this host", "err", err)
		o.local = []multiaddr.Multiaddr{manet.IP4Loopback, manet.IP6Loopback}
	}
	if err != nil || slices.EqualFunc(now, o.local, multiaddr.Multiaddr.Equal) {
		return nil
	}
	o.filter.forgetBridges()
	before, o.local = o.local, now
	return before
}

// giveUpLost records which of the advertised addresses (told) the host has lost, and closes the
// connections of all lost addresses. before has the addresses that the host had.
func (o *OwnAddrs) giveUpLost(n network.Network, before, told []multiaddr.Multiaddr) {
	isLost := func(a multiaddr.Multiaddr) bool { return hasIP(before, IPOf(a)) && !o.IsLocal(IPOf(a)) }
	for _, a := range told {
		if IPOf(a).Is4() && isLost(a) {
			o.mu.Lock()
			o.lost = LostAddr{IPOf(a), time.Now()}
			o.mu.Unlock()
		}
	}
	for _, c := range n.Conns() {
		if isLost(c.LocalMultiaddr()) {
			_ = c.Close()
		}
	}
}
