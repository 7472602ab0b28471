package gossip

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"
)

// What one neighbour may forward: so many a second, and so many at once.
const (
	messageRate, messageBurst = 100, 500
	reportRate, reportBurst   = 40, 200
)

// neighbourLimits has the limits of each connected neighbour. It may be used concurrently.
type neighbourLimits struct {
	mu    sync.Mutex
	peers map[peer.ID]*peerLimits
}

// peerLimits limits the messages that one neighbour may forward, the reports among them, and the
// warnings about that neighbour in the log. Reports have a lower limit, because each false report
// causes a presence that needs room too.
//
// Only the first copy of a message is charged, because most neighbours forward every message. So a
// frame is checked against the allowance, and pubsub then tells which of its messages were new.
type peerLimits struct{ messages, reports, warnings *rate.Limiter }

// allowance returns what the neighbour may forward now.
func (l *peerLimits) allowance() allowance {
	return allowance{messages: int(l.messages.Tokens()), reports: int(l.reports.Tokens())}
}

// charge counts a new message against the limits.
func (l *peerLimits) charge(msg any) {
	l.messages.Reserve()
	if isReport(msg) {
		l.reports.Reserve()
	}
}

// allowance is how many more messages of one frame may pass, and how many reports among them.
type allowance struct{ messages, reports int }

// take reports whether a message may pass, and deducts it if so.
func (a *allowance) take(msg any) bool {
	if a.messages <= 0 || isReport(msg) && a.reports <= 0 {
		return false
	}
	a.messages--
	if isReport(msg) {
		a.reports--
	}
	return true
}

func isReport(msg any) bool {
	p, ok := msg.(presence)
	return ok && p.isReport()
}

// of returns the limits of a neighbour. At the first call for it, it creates them.
func (n *neighbourLimits) of(p peer.ID) *peerLimits {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.peers[p]
	if l == nil {
		l = &peerLimits{
			messages: rate.NewLimiter(messageRate, messageBurst),
			reports:  rate.NewLimiter(reportRate, reportBurst),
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
