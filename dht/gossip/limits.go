package gossip

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"
)

// neighbourLimits has the limits of each connected neighbour. It may be used concurrently, because
// pubsub checks several messages at once.
type neighbourLimits struct {
	mu    sync.Mutex
	peers map[peer.ID]*peerLimits
}

// peerLimits limits the messages that one neighbour may forward, the reports among them, and the
// warnings about that neighbour in the log. Reports have a lower limit, because each false report
// causes a presence that needs room too.
type peerLimits struct{ messages, reports, warnings *rate.Limiter }

// allow reports whether the neighbour may forward one more message.
func (l *peerLimits) allow(msg any) bool {
	if p, ok := msg.(presence); ok && p.isReport() && !l.reports.Allow() {
		return false
	}
	return l.messages.Allow()
}

// of returns the limits of a neighbour. At the first call for it, it creates them.
func (n *neighbourLimits) of(p peer.ID) *peerLimits {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.peers[p]
	if l == nil {
		l = &peerLimits{
			messages: rate.NewLimiter(100, 500),
			reports:  rate.NewLimiter(40, 200),
			warnings: rate.NewLimiter(rate.Every(time.Minute), 1),
		}
		n.peers[p] = l
	}
	return l
}

// forget drops the limits of a neighbour that has disconnected.
func (n *neighbourLimits) forget(p peer.ID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.peers, p)
}
