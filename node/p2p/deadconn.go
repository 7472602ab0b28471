package p2p

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshd-project/meshd/internal/tcpstate"
)

const (
	// A connection is dead if the other host acknowledges nothing for ackTimeout and ackRTTs round
	// trips. In a data centre, TCP has sent the data four times by then.
	ackTimeout = 900 * time.Millisecond
	ackRTTs    = 4
	ackPoll    = 100 * time.Millisecond
	// clockTick is how exact the kernel's times are.
	clockTick = 10 * time.Millisecond

	// A host that is back within falseAlarm was not dead: its line has long queues or loses many
	// packets. For shakyFor its connections get shakyTimeout instead of ackTimeout.
	falseAlarm   = 5 * time.Second
	shakyTimeout = 8 * time.Second
	shakyFor     = time.Hour
	maxVerdicts  = 1024
)

// deadConns decides which connections are dead. It may be used concurrently.
type deadConns struct {
	heard    func(from netip.Addr, within time.Duration) bool // HostConfig.Heard
	verdicts *lru.Cache[netip.Addr, verdict]
}

// verdict is the last time that a connection with some address was closed as dead.
type verdict struct {
	at    time.Time
	wrong bool
}

func newDeadConns(heard func(netip.Addr, time.Duration) bool) *deadConns {
	if heard == nil {
		heard = func(netip.Addr, time.Duration) bool { return false }
	}
	verdicts, _ := lru.New[netip.Addr, verdict](maxVerdicts) // fails only without a size
	return &deadConns{heard: heard, verdicts: verdicts}
}

// timeoutFor returns how long a new connection with an address may go without an acknowledgement.
func (d *deadConns) timeoutFor(ip netip.Addr, now time.Time) time.Duration {
	v, ok := d.verdicts.Get(ip)
	if age := now.Sub(v.at); !ok || age > shakyFor || !v.wrong && age > falseAlarm {
		return ackTimeout
	}
	d.verdicts.Add(ip, verdict{v.at, true})
	return shakyTimeout
}

// watch returns a watch that closes a new connection once it is dead.
func (d *deadConns) watch(c net.Conn) *ackWatch {
	ip := tcpstate.IP(c.RemoteAddr())
	return &ackWatch{
		timeout: d.timeoutFor(ip, time.Now()),
		state:   func() (tcpstate.State, bool) { return tcpstate.Of(c) },
		heard:   func(within time.Duration) bool { return d.heard(ip, within) },
		dead: func(after time.Duration) {
			log.Infow("connection is dead: the host does not answer", "addr", c.RemoteAddr(), "dur", after.Round(time.Millisecond))
			d.verdicts.Add(ip, verdict{at: time.Now()})
			_ = c.Close() // its reader fails, and libp2p closes the rest
		},
	}
}

// ackWatch checks that the other host acknowledges what is written to a connection. It sends
// nothing itself, and does nothing while the connection is idle.
type ackWatch struct {
	timeout time.Duration
	state   func() (tcpstate.State, bool)
	heard   func(within time.Duration) bool // on other connections with that host
	dead    func(after time.Duration)

	mu    sync.Mutex // guards since. While since is set, a call of check is pending
	since time.Time  // data has waited for an acknowledgement since then; zero if none waits
}

// wrote is called after each write.
func (w *ackWatch) wrote() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since.IsZero() {
		w.since = time.Now()
		time.AfterFunc(ackPoll, w.check)
	}
}

func (w *ackWatch) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	s, open := w.state()
	waited := time.Since(w.since)
	switch limit := w.timeout + ackRTTs*s.RTT; {
	case !open || !s.Waiting:
		w.since = time.Time{}
		return
	case s.Silence < waited+clockTick: // it has answered, so what waits now may be newer
		w.since = time.Now()
	case waited >= limit && (waited >= 2*shakyTimeout || !w.heard(limit)):
		w.dead(waited)
		return
	}
	time.AfterFunc(ackPoll, w.check)
}

// testOlderConns is called for each new connection. A peer usually dials again because its old
// connection is dead, so this writes something to the old ones, which shows whether they are.
func testOlderConns(n network.Network, c network.Conn) {
	for _, old := range n.ConnsToPeer(c.RemotePeer()) {
		if old != c {
			go poke(old)
		}
	}
}

// poke opens a stream and resets it.
func poke(c network.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), shakyTimeout)
	defer cancel()
	if s, err := c.NewStream(ctx); err == nil {
		_ = s.Reset()
	}
}
