package exchange

import (
	"net/netip"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Heard reports whether anything has come from an address within some time, on a connection for
// pieces.
func (x *Exchange) Heard(from netip.Addr, within time.Duration) bool {
	return x.port.Heard(from, within)
}

// unanswered tells Config.Network of a peer that has sent nothing after a message to it.
func (x *Exchange) unanswered(id peer.ID) {
	if x.cfg.Network != nil {
		x.cfg.Network.Unanswered(id)
	}
}
