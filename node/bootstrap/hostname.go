package bootstrap

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// A DNS response has at most 64 KiB, which is enough for about 4,090 IPv4 or 2,340 IPv6 addresses.
// A name server that has more sends a part of them, and Go's resolver does not tell us so.
const (
	ipv4Record, ipv6Record = 16, 28 // bytes
	fullResponse           = 64000  // bytes of records from which a response may lack some

	maxQueries = 24               // in one look-up, if the responses are full
	keepUnseen = 10 * time.Minute // how long an address counts although full responses lack it
)

// endpoint is a target with an IP address, in a form that is small and comparable.
type endpoint struct {
	addr netip.AddrPort
	id   peer.ID // "" if not known
}

// endpointOf accepts /ip4|ip6/ADDR/tcp/PORT, with or without /p2p/ID.
func endpointOf(full multiaddr.Multiaddr) (e endpoint, ok bool) {
	addr, id := peer.SplitAddr(full)
	if len(addr) != 2 || !manet.IsThinWaist(addr) || addr[1].Code() != multiaddr.P_TCP {
		return e, false
	}
	at, err := netip.ParseAddrPort(net.JoinHostPort(addr[0].Value(), addr[1].Value()))
	return endpoint{at, id}, err == nil
}

func (e endpoint) target() target {
	addr, _ := manet.FromNetAddr(net.TCPAddrFromAddrPort(e.addr)) // e.addr is valid
	return target{addr, e.id}
}

// isFull reports whether a response is so large that the name may have further addresses.
func isFull(response []endpoint) bool {
	var ipv4, ipv6 int
	for _, e := range response {
		if e.addr.Addr().Is4() {
			ipv4 += ipv4Record
		} else {
			ipv6 += ipv6Record
		}
	}
	return max(ipv4, ipv6) >= fullResponse
}

// hostName has the addresses of one name in --bootstrap, and lets callers share look-ups. It may be
// used concurrently.
type hostName struct {
	turn  chan struct{} // capacity 1: held during a look-up; guards ended and err
	ended time.Time     // of the last look-up
	err   error         // of the last look-up

	mu   sync.Mutex             // guards seen
	seen map[endpoint]time.Time // when each was last in a response; zero if in an earlier run
}

func newHostName() *hostName {
	return &hostName{turn: make(chan struct{}, 1), seen: make(map[endpoint]time.Time)}
}

// refresh looks the name up, unless a look-up has ended within maxAge or while the caller waited.
// It returns the error of the look-up that counts. After an error the earlier addresses stay.
func (n *hostName) refresh(ctx context.Context, maxAge time.Duration, query func(context.Context) ([]endpoint, error)) error {
	called := time.Now()
	select {
	case n.turn <- struct{}{}:
		defer func() { <-n.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if n.err != nil {
		maxAge = min(maxAge, namedRetry)
	}
	if called.Sub(n.ended) < maxAge {
		return n.err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	for i := range maxQueries {
		response, err := query(ctx)
		switch {
		case err != nil && i > 0:
			return nil // the next caller goes on
		case err != nil && errors.Is(ctx.Err(), context.Canceled):
			return err // the name server is not to blame
		}
		if n.err = err; err != nil || !n.add(response) {
			break
		}
	}
	n.ended = time.Now()
	return n.err
}

// add takes in a response, and reports whether another query may find further addresses. A response
// replaces all earlier ones, unless it is full.
func (n *hostName) add(response []endpoint) (more bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now, full := time.Now(), isFull(response)
	maps.DeleteFunc(n.seen, func(_ endpoint, at time.Time) bool { return !full || now.Sub(at) > keepUnseen })
	before := len(n.seen)
	for _, e := range response {
		if _, known := n.seen[e]; known || len(n.seen) < maxTargets {
			n.seen[e] = now
		}
	}
	return full && len(n.seen) > before
}

func (n *hostName) isEmpty() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.seen) == 0
}

// targets returns the wanted addresses of the name, in random order.
func (n *hostName) targets(wanted func(endpoint) bool) (out []target) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for e := range n.seen {
		if wanted(e) {
			out = append(out, e.target())
		}
	}
	return out
}

func anyEndpoint(endpoint) bool { return true }
