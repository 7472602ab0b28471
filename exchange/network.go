package exchange

import (
	"net/netip"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// Heard reports whether anything has come from an address within some time, on a connection for
// pieces.
func (x *Exchange) Heard(from netip.Addr, within time.Duration) bool {
	return x.port.Heard(from, within)
}

// HostSilent is called repeatedly for a peer whose host has not responded for some seconds. Other
// peers then take over its work until it responds.
func (x *Exchange) HostSilent(id peer.ID) { x.tryPost(swarm.HostSilent{ID: swarm.PeerID(id)}) }

// unanswered tells Config.Network of a peer that has sent nothing after a message to it.
func (x *Exchange) unanswered(id peer.ID) {
	if x.cfg.Network != nil {
		x.cfg.Network.Unanswered(id)
	}
}
