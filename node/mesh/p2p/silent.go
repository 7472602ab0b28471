package p2p

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/internal/tcpstate"
)

const (
	// A host that has sent nothing for shortBreak is reported as silent. After longestBreak it is
	// given up.
	shortBreak   = 2 * time.Second
	longestBreak = 6 * time.Second
	// Before either happens, a new connection gets dialTime plus dialRTTs round trips to answer.
	dialTime = time.Second
	dialRTTs = 4
	// fullLinkTime replaces dialTime while pieces come from the host. They can fill the queues of a
	// link so that acknowledgements take seconds.
	fullLinkTime = 16 * time.Second

	silentPoll  = 50 * time.Millisecond
	pokeTimeout = 5 * time.Second
	// delayedAck is how long Linux usually delays an acknowledgement.
	delayedAck = 40 * time.Millisecond

	// replaceSilent is the reason that libp2p gets for a dial beside a silent connection.
	replaceSilent = "replace a silent connection"
	// Such a dial makes up to eagerTries attempts, eagerPause apart. Each lasts for eagerTime.
	eagerTries = 20
	eagerPause = 250 * time.Millisecond
	eagerTime  = time.Second
)

// silentConns replaces connections that have fallen silent, and gives up hosts that are gone.
type silentConns struct {
	network network.Network
	heard   func(from netip.Addr, within time.Duration) bool // HostConfig.Heard
	report  func(peer.ID)                                    // HostConfig.Silent
}

// watch returns the watch for a new connection.
func (s *silentConns) watch(c *memberConn) *tcpstate.Watch {
	return tcpstate.NewWatch(c.Conn, func(ctx context.Context, since time.Time) { s.replace(ctx, c, since) })
}

// replace dials a new connection beside a silent one. It closes the silent one if another one answers
// in its place, or if the host is gone. ctx ends if the silent one answers.
func (s *silentConns) replace(ctx context.Context, c *memberConn, since time.Time) {
	addr, id, replaced := c.RemoteAddr(), s.peerOf(c), make(chan struct{})
	heard := func() bool { return s.heard(tcpstate.IP(addr), time.Since(since)) }
	go func() {
		if id == "" || heard() && !sleep.For(ctx, dialTime) { // the link works, and is probably full
			return
		}
		if s.dialBeside(ctx, c, id, since) {
			close(replaced)
		}
	}()
	for began := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-replaced:
			log.Infow("connection is silent, using a new one", "addr", addr, "dur", time.Since(since).Round(time.Millisecond))
		case <-time.After(silentPoll):
			state, _ := tcpstate.Of(c.Conn)
			if away := awayFor(state, time.Since(began), heard()); away < longestBreak {
				if away >= shortBreak && id != "" {
					s.report(id)
				}
				continue
			}
			log.Infow("connection is dead: the host does not answer", "addr", addr, "dur", time.Since(since).Round(time.Millisecond))
		}
		_ = c.Close() // its reader fails, and libp2p closes the rest
		return
	}
}

// awayFor returns how long the host of a silent connection may have been away. It returns 0 while
// the new connection may still answer. dialed is how long ago its dial began. heard says that
// other connections with the host work.
func awayFor(s tcpstate.State, dialed time.Duration, heard bool) time.Duration {
	if dialed < dialTime+dialRTTs*s.RTT || heard && dialed < fullLinkTime {
		return 0
	}
	return s.Silence
}

// peerOf returns the peer of a connection, "" if its handshake has not ended.
func (s *silentConns) peerOf(c *memberConn) peer.ID {
	for _, conn := range s.network.Conns() {
		if memberConnOf(conn) == c {
			return conn.RemotePeer()
		}
	}
	return ""
}

// dialBeside reports whether another connection with the peer of c answers while c stays silent. The
// peer may be the one that dials it.
func (s *silentConns) dialBeside(ctx context.Context, c *memberConn, id peer.ID, since time.Time) bool {
	if !c.accepted {
		s.network.Peerstore().AddAddr(id, c.RemoteMultiaddr(), peerstore.TempAddrTTL)
	}
	go func() {
		for ctx.Err() == nil {
			// libp2p returns a connection that is not silent, if there is one.
			if other, err := s.network.DialPeer(network.WithForceDirectDial(ctx, replaceSilent), id); err == nil {
				Poke(other)
			}
			sleep.For(ctx, eagerPause)
		}
	}()
	return awaitReplacement(ctx, since, func() (own tcpstate.State, others []tcpstate.State) {
		for _, conn := range s.network.ConnsToPeer(id) {
			other := memberConnOf(conn)
			if other == nil || other == c {
				continue
			}
			if state, open := tcpstate.Of(other.Conn); open {
				others = append(others, state)
			}
		}
		own, _ = tcpstate.Of(c.Conn)
		return own, others
	})
}

// connStates returns the state of a silent connection, and of the other ones with the same peer.
type connStates func() (own tcpstate.State, others []tcpstate.State)

// awaitReplacement waits until another connection answers, and reports whether the silent one is to
// be closed. The silent one gets a last round trip to answer too. After a break, all connections
// come back at about the same time, and the two hosts may hear them in different orders. If each
// connection were closed in favour of another one, the hosts would lose each other.
func awaitReplacement(ctx context.Context, since time.Time, states connStates) bool {
	hasAnswered := func(s tcpstate.State) bool { return s.Silence < time.Since(since)-tcpstate.SilentAfter/2 }
	own, others := states()
	for !slices.ContainsFunc(others, hasAnswered) {
		if !sleep.For(ctx, silentPoll/2) {
			return false
		}
		own, others = states()
	}
	if !sleep.For(ctx, own.RTT+delayedAck) {
		return false
	}
	own, _ = states()
	return !hasAnswered(own)
}

// memberConnOf returns the connection below one of libp2p, nil if that is closed.
func memberConnOf(conn network.Conn) (c *memberConn) {
	conn.As(&c)
	return c
}

// eagerDialer dials TCP. Beside a silent connection it does not wait for the kernel to repeat its
// first packet, which takes a second or more, but begins further attempts.
type eagerDialer struct{ network sockets.Network }

// DialContext implements tcp.ContextDialer.
func (d eagerDialer) DialContext(ctx context.Context, _, addr string) (net.Conn, error) {
	if _, reason := network.GetForceDirectDial(ctx); reason != replaceSilent {
		return sockets.Dial(ctx, d.network, addr, 0)
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	c, _, err := sockets.First(ctx, eagerTries, eagerPause, func(ctx context.Context, _ int) (net.Conn, error) {
		c, err := sockets.Dial(ctx, d.network, addr, eagerTime)
		if err != nil && !os.IsTimeout(err) {
			stop() // a refusal is an answer
		}
		return c, err
	})
	return c, err
}

// testOlderConns is called for each new connection. A peer usually dials again because its old
// connection is silent, so this tests the old ones.
func testOlderConns(n network.Network, c network.Conn) {
	for _, old := range n.ConnsToPeer(c.RemotePeer()) {
		if old != c {
			go Poke(old)
		}
	}
}

// Poke writes a few bytes to a connection. The host then notices if the connection is broken.
func Poke(c network.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), pokeTimeout)
	defer cancel()
	if s, err := c.NewStream(ctx); err == nil {
		_ = s.Reset()
	}
}
