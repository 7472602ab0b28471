package p2p

import (
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// ParseAddr parses an address to listen on: a multiaddr or IP:PORT.
func ParseAddr(s string) (multiaddr.Multiaddr, error) {
	if to, err := netip.ParseAddrPort(s); err == nil {
		return manet.FromNetAddr(net.TCPAddrFromAddrPort(to))
	}
	return multiaddr.NewMultiaddr(s)
}

// LoopbackOnly replaces unspecified addresses by loopback addresses. A node without a mesh key
// listens on those, so that other hosts cannot reach it.
func LoopbackOnly(addrs []multiaddr.Multiaddr) []multiaddr.Multiaddr {
	out := make([]multiaddr.Multiaddr, len(addrs))
	for i, a := range addrs {
		out[i] = a
		if ip, err := manet.ToIP(a); err == nil && ip.IsUnspecified() {
			_, rest := multiaddr.SplitFirst(a)
			lo := manet.IP4Loopback
			if ip.To4() == nil {
				lo = manet.IP6Loopback
			}
			out[i] = lo.Encapsulate(multiaddr.Multiaddr(rest))
		}
	}
	return out
}

// LoopbackOnlyHostPort is LoopbackOnly for an address host:port.
func LoopbackOnlyHostPort(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if ip := net.ParseIP(host); err == nil && (host == "" || ip != nil && ip.IsUnspecified()) {
		if ip != nil && ip.To4() == nil {
			return net.JoinHostPort("::1", port)
		}
		return net.JoinHostPort("127.0.0.1", port)
	}
	return addr
}

// AddrFilter decides which addresses the node advertises and which addresses of others it keeps.
// It leaves out the addresses of container bridges, because the same ones exist on every host and
// lead back to that host. For the same reason it uses loopback addresses only if this node has no
// others. A host with nothing else advertises both: its network may have an unusual name.
type AddrFilter struct {
	listened []net.IP // specific addresses that the node listens on: always advertised

	mu       sync.Mutex
	bridges  map[string]bool // addresses of bridge interfaces
	bridgeAt time.Time       // when bridges was read
	routable bool            // this node has an address other than loopback
}

const bridgesTTL = 30 * time.Second

// NewAddrFilter returns the filter of a node that listens on these addresses.
func NewAddrFilter(listen []multiaddr.Multiaddr) *AddrFilter {
	f := &AddrFilter{}
	for _, a := range listen {
		ip, err := manet.ToIP(a)
		if err != nil || ip.IsUnspecified() {
			continue
		}
		f.listened = append(f.listened, ip)
		f.routable = f.routable || !ip.IsLoopback()
	}
	return f
}

// Own returns which of the host's own addresses to advertise.
func (f *AddrFilter) Own(addrs []multiaddr.Multiaddr) []multiaddr.Multiaddr {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.bridges == nil || time.Since(f.bridgeAt) > bridgesTTL {
		f.bridges, f.bridgeAt = bridgeAddrs(), time.Now()
	}
	var good, bridges, loopback []multiaddr.Multiaddr
	for _, a := range addrs {
		ip, err := manet.ToIP(a)
		switch {
		case err != nil || ip.IsLinkLocalUnicast():
		case slices.ContainsFunc(f.listened, ip.Equal):
			good = append(good, a)
		case ip.IsLoopback():
			loopback = append(loopback, a)
		case f.bridges[ip.String()]:
			bridges = append(bridges, a)
		default:
			good = append(good, a)
		}
	}
	f.routable = slices.ContainsFunc(good, func(a multiaddr.Multiaddr) bool { return !manet.IsIPLoopback(a) })
	if len(good) == 0 {
		return append(bridges, loopback...)
	}
	return good
}

// forgetBridges makes Own read the bridges of this host again.
func (f *AddrFilter) forgetBridges() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bridges = nil
}

// Others returns which addresses of another node to keep: TCP addresses and ViaMember. Loopback
// addresses are kept only while this node has no other address itself.
func (f *AddrFilter) Others(addrs []multiaddr.Multiaddr) []multiaddr.Multiaddr {
	f.mu.Lock()
	dropLoopback := f.routable
	f.mu.Unlock()
	out := make([]multiaddr.Multiaddr, 0, len(addrs))
	for _, a := range addrs {
		if a.Equal(ViaMember) {
			out = append(out, a)
		}
		ip, err := manet.ToIP(a)
		if err != nil || ip.IsUnspecified() || ip.IsLinkLocalUnicast() || ip.IsMulticast() || dropLoopback && ip.IsLoopback() {
			continue
		}
		if len(a) == 2 && a[1].Protocol().Code == multiaddr.P_TCP {
			out = append(out, a)
		}
	}
	return out
}

// bridgeAddrs returns the addresses of interfaces that container and VM software creates on every
// host, with the same addresses everywhere.
func bridgeAddrs() map[string]bool {
	out := make(map[string]bool)
	ifaces, err := net.Interfaces()
	if err != nil {
		return out
	}
	for _, i := range ifaces {
		if !isBridge(i.Name) {
			continue
		}
		addrs, err := i.Addrs()
		if err != nil {
			continue
		}
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok {
				out[n.IP.String()] = true
			}
		}
	}
	return out
}

// dockerNetwork matches the bridges that docker makes for networks. Operators use names such as
// br-ex for bridges of their own, which may have the only address of a host.
var dockerNetwork = regexp.MustCompile(`^br-[0-9a-f]{12}$`)

func isBridge(name string) bool {
	for _, prefix := range []string{
		"docker", "podman", "cni", "virbr", "lxcbr", "lxdbr", "incusbr", "vboxnet", "veth", "nerdctl",
		"kube-ipvs", "kube-dummy", "nodelocaldns", // addresses of Kubernetes services
	} {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return dockerNetwork.MatchString(name)
}
