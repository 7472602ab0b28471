package bootstrap

import (
	"context"
	"net/netip"

	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// ManyAddrs is the number of addresses from which a name server may list only some of a name's
// hosts. The kube-dns of GKE lists at most this many for a headless Service.
const ManyAddrs = 1000

// Listing says which hosts --bootstrap leads to, if it has a name with many addresses.
type Listing struct {
	Name  string // the name with the most addresses
	Count int    // its addresses of the IP version of which it has more
	// IPs has the addresses of all values of --bootstrap.
	IPs map[netip.Addr]bool
}

// Listing looks the names of --bootstrap up. isOwn recognises this host's addresses. If the known
// addresses lack this host, Listing merges further responses of the name server. ok is false
// unless a name has ManyAddrs or more.
func (b *Bootstrapper) Listing(ctx context.Context, isOwn func(netip.Addr) bool) (l Listing, ok bool) {
	lacks := func(name *hostName) bool {
		return !name.hasAny(func(e endpoint) bool { return isOwn(e.addr.Addr()) })
	}
	l.IPs = make(map[netip.Addr]bool)
	b.targetsBy(ctx, func(ctx context.Context, t target) ([]target, error) {
		found := b.resolveTrusted(ctx, t, need{minLookupPause, lacks}, anyEndpoint)
		for _, at := range found {
			l.IPs[p2p.IPOf(at.addr)] = true
		}
		if count := countOfOneVersion(found); count > l.Count {
			l.Name = t.addr[0].Value()
			l.Count = count
		}
		return nil, nil
	})
	return l, l.Count >= ManyAddrs
}

// countOfOneVersion returns how many targets have IPv4, or how many have IPv6 if those are more.
func countOfOneVersion(targets []target) int {
	ipv4 := 0
	for _, t := range targets {
		if p2p.IPOf(t.addr).Is4() {
			ipv4++
		}
	}
	return max(ipv4, len(targets)-ipv4)
}
