package bootstrap

import (
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/discovery/mdns"
)

// mdnsService is the service name on the LAN. Everybody there can see peer ids and addresses, but
// cannot connect without the mesh key.
const mdnsService = "_meshd._udp"

// startMDNS announces h on the LAN and calls found, in other goroutines, for each node that it
// sees there, until the caller calls stop.
func startMDNS(h host.Host, found func(peer.AddrInfo)) (stop func(), err error) {
	s := mdns.NewMdnsService(h, mdnsService, notifee(found))
	if err := s.Start(); err != nil {
		return nil, err
	}
	return func() { s.Close() }, nil //nolint:errcheck // it always returns nil
}

type notifee func(peer.AddrInfo)

// HandlePeerFound implements mdns.Notifee.
func (n notifee) HandlePeerFound(info peer.AddrInfo) { n(info) }
