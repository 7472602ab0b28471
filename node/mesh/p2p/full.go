package p2p

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/meshd-project/meshd/internal/lrucache"
)

// A node that has reached its limit of connections accepts a new one and closes it at once.
// Callers must not take such a node for dead, so the dial fails with
// network.ErrResourceLimitExceeded. But a node with another mesh key closes connections in the
// same way, and so does a proxy in front of a dead node. So callers must limit how long they wait
// for a full node.

// errFull is added to the error of a dial if the peer has closed the connection before it sent a byte.
var errFull = fmt.Errorf("or the peer has too many connections: %w", network.ErrResourceLimitExceeded)

// isClosedByPeer reports whether a handshake has failed without this node giving it up.
func isClosedByPeer(ctx context.Context, err error) bool {
	return ctx.Err() == nil && !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, net.ErrClosed)
}

// maxFullPeers is how many full peers a host remembers.
const maxFullPeers = 1024

func newTCPNetwork(s *swarm.Swarm) tcpNetwork {
	return tcpNetwork{Swarm: s, full: lrucache.New[peer.ID, struct{}](maxFullPeers)}
}

// DialPeer implements network.Network. After a failed dial, libp2p refuses further ones for some seconds.
// If the peer was full, those errors say so too.
func (n tcpNetwork) DialPeer(ctx context.Context, id peer.ID) (network.Conn, error) {
	c, err := n.Swarm.DialPeer(ctx, id)
	switch {
	case errors.Is(err, errFull):
		n.full.Add(id, struct{}{})
	case errors.Is(err, swarm.ErrDialBackoff) && n.full.Contains(id):
		err = fmt.Errorf("%w, %w", err, errFull)
	case !errors.Is(err, context.Canceled):
		n.full.Remove(id)
	}
	return c, err
}
