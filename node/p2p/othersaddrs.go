package p2p

import "github.com/multiformats/go-multiaddr"

// Others returns which addresses of another node to keep, see AddrFilter.Others.
func (o *OwnAddrs) Others(addrs []multiaddr.Multiaddr) []multiaddr.Multiaddr {
	return o.filter.Others(addrs)
}
