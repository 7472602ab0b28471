package dataport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/sockets"
)

const (
	// wayDelay is how long one way to a peer is tried before the next way is tried in parallel.
	wayDelay = 250 * time.Millisecond
	// wayLife is how long a way that has worked is tried first. Then a better one gets a chance.
	wayLife = 5 * time.Minute
	// connectTimeout is for all ways together.
	connectTimeout = 2 * dialTimeout
	maxKnownWays   = 4096
)

// Routes knows how members can be reached. Its methods may be called concurrently.
type Routes interface {
	// DataAddrs returns the addresses ip:port at which a member may serve pieces, the best one
	// first.
	DataAddrs(peer.ID) []string
	// Route reports whether a member says that others cannot dial it, and whether another member
	// probably has to forward its pieces.
	Route(peer.ID) (unreachable, forwarded bool)
	// Forwarders returns the members to ask, in order, for a connection to a peer.
	Forwarders(to peer.ID) []peer.ID
}

// way is a way to get a connection to a peer's data port: its address ip:port, or one of the
// constants.
type way string

const (
	byCall    way = "call back" // the peer dials this node (call.go)
	byForward way = "forward"   // both dial a third member (forward.go)
)

// knownWay is the way by which a peer was last reached, and until when it is tried first.
type knownWay struct {
	way   way
	until time.Time
}

// dial returns a connection to a peer for plaintext. Such a connection does not prove who is at the
// other end before a request is sent. So if there are several ways, dial takes one on which a TLS
// handshake has reached the right peer.
func (p *Port) dial(ctx context.Context, id peer.ID) (net.Conn, error) {
	ways, err := p.waysTo(id)
	if err != nil {
		return nil, err
	}
	if _, known := p.knownWay(id); !known && len(ways) > 1 {
		c, err := p.dialTLS(ctx, id)
		if err != nil {
			return nil, err
		}
		_ = c.Close()
	}
	if w, known := p.knownWay(id); known {
		ways[0] = w
	}
	c, err := p.open(ctx, id, ways[0])
	if err != nil {
		p.ways.Remove(id)
		return nil, err
	}
	return newReceiver(c), nil
}

// dialTLS returns a TLS connection to a peer, by the first way that reaches that peer. An address
// may lead to another host, because different private networks use the same addresses.
func (p *Port) dialTLS(ctx context.Context, id peer.ID) (net.Conn, error) {
	ways, err := p.waysTo(id)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	var errs []error
	for len(ways) > 0 && ctx.Err() == nil {
		c, i, err := sockets.First(ctx, len(ways), wayDelay, func(ctx context.Context, i int) (net.Conn, error) { return p.open(ctx, id, ways[i]) })
		if err != nil {
			return nil, errors.Join(append(errs, err)...)
		}
		if c, err = p.handshake(ctx, c, id); err == nil {
			if w, known := p.knownWay(id); !known || w != ways[i] {
				p.ways.Add(id, knownWay{ways[i], time.Now().Add(wayLife)})
			}
			return c, nil
		}
		errs, ways = append(errs, err), slices.Concat(ways[:i], ways[i+1:])
	}
	return nil, errors.Join(append(errs, ctx.Err())...)
}

// handshake verifies that a peer is at the other end of a connection, and else closes it.
func (p *Port) handshake(ctx context.Context, c net.Conn, id peer.ID) (net.Conn, error) {
	conn := tls.Client(newReceiver(c), p.tlsConfig(id))
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("handshake with %s at %s: %w", id, c.RemoteAddr(), err)
	}
	return conn, nil
}

// waysTo returns the ways to a peer, the most promising one first. There is at least one.
func (p *Port) waysTo(id peer.ID) (ways []way, err error) {
	if !p.cfg.Allowed(id) {
		return nil, fmt.Errorf("peer %s is not connected or not allowed in the mesh", id)
	}
	addrs, err := p.addrsOf(id)
	for _, a := range addrs {
		ways = append(ways, way(a))
	}
	if p.cfg.Routes == nil {
		return ways, err
	}
	ways = append(ways, byCall, byForward)
	first, known := p.knownWay(id)
	switch unreachable, forwarded := p.cfg.Routes.Route(id); {
	case known:
	case forwarded:
		first = byForward
	case unreachable:
		first = byCall
	}
	if i := slices.Index(ways, first); i > 0 {
		ways = slices.Concat(ways[i:i+1], ways[:i], ways[i+1:])
	}
	return ways, nil
}

// addrsOf returns the addresses of a peer's data port, or an error if none is known.
func (p *Port) addrsOf(id peer.ID) ([]string, error) {
	if p.cfg.Routes != nil {
		if addrs := p.cfg.Routes.DataAddrs(id); len(addrs) > 0 {
			return addrs, nil
		}
	}
	addr, err := p.cfg.Addr(id)
	if err != nil {
		return nil, err
	}
	return []string{addr}, nil
}

func (p *Port) knownWay(id peer.ID) (w way, known bool) {
	if k, ok := p.ways.Get(id); ok && time.Now().Before(k.until) {
		return k.way, true
	}
	return "", false
}

// isForwarded reports whether pieces from a peer probably have to pass another member.
func (p *Port) isForwarded(id peer.ID) bool {
	ways, err := p.waysTo(id)
	return err == nil && ways[0] == byForward
}

// openBest returns a connection by the most promising way. It has not been used yet.
func (p *Port) openBest(ctx context.Context, id peer.ID) (net.Conn, error) {
	ways, err := p.waysTo(id)
	if err != nil {
		return nil, err
	}
	return p.open(ctx, id, ways[0])
}

// open returns a connection by one way. It has not been used yet.
func (p *Port) open(ctx context.Context, id peer.ID, w way) (c net.Conn, err error) {
	switch w {
	case byCall:
		c, err = p.askForCall(ctx, id)
	case byForward:
		c, err = p.askForForward(ctx, id)
	default:
		c, err = p.cfg.Transport.DialContext(ctx, string(w))
	}
	if err == nil {
		p.conns.add(c, id)
	}
	return c, err
}
