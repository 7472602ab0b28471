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
	fullResponse           = 64000  // a response with this many bytes of records is full: it may lack addresses

	maxQueries = 24              // in one look-up, if the responses are full
	keepUnseen = 8 * time.Minute // how long an address is kept although full responses lack it
	// fullPause is how long a full DNS response is reused, unless a caller needs an address that
	// it lacks. Every node of a large cluster looks that name up, so the name server's work grows
	// with the square of the cluster's size.
	fullPause = 2 * time.Minute
	// fewChanges is the share of a full response that may consist of changed addresses without
	// causing another query.
	fewChanges = 0.01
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
	turn      chan struct{} // capacity 1: held during a look-up; guards the next five fields
	ended     time.Time     // of the last look-up
	completed time.Time     // of the last look-up that went on until it had all addresses
	err       error         // of the last look-up
	full      bool          // the last response was full
	settled   bool          // the last response changed few addresses, so few are missing

	mu   sync.Mutex             // guards seen
	seen map[endpoint]time.Time // when each was last in a response; zero if in an earlier run
}

// need says what a caller requires of a look-up, so that an earlier one can be reused.
type need struct {
	maxAge time.Duration
	// lacks reports whether the known addresses of a name lack one that the caller expects. Full
	// responses may have left that address out.
	lacks func(*hostName) bool
}

// lacksNothing is need.lacks for a caller that can do with any addresses of the name.
func lacksNothing(*hostName) bool { return false }

// queryFunc asks the name server once.
type queryFunc func(context.Context) ([]endpoint, error)

func newHostName() *hostName {
	return &hostName{turn: make(chan struct{}, 1), seen: make(map[endpoint]time.Time)}
}

// refresh looks the name up, unless an earlier look-up meets the need. That includes a look-up
// that has ended while the caller waited. refresh returns the error of the look-up that it has
// made or reused. After an error the earlier addresses stay.
func (n *hostName) refresh(ctx context.Context, need need, query queryFunc) error {
	called := time.Now()
	select {
	case n.turn <- struct{}{}:
		defer func() { <-n.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if n.meets(need, called) {
		return n.err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return n.lookUp(ctx, need, query)
}

// meets reports whether the earlier look-ups meet a need at some time. turn is held.
func (n *hostName) meets(need need, at time.Time) bool {
	switch {
	case n.err != nil:
		return at.Sub(n.ended) < min(need.maxAge, namedRetry)
	case n.full && n.settled && !need.lacks(n):
		return at.Sub(n.ended) < fullPause
	}
	return at.Sub(n.completed) < need.maxAge
}

// lookUp queries the name server until it has all addresses, or enough for the need. The first
// time that a response is full, it goes on until it has all. turn is held.
func (n *hostName) lookUp(ctx context.Context, need need, query queryFunc) error {
	wasFull := n.full
	for queries := 1; ; queries++ {
		response, err := query(ctx)
		switch {
		case err != nil && queries > 1:
			return nil // the next caller goes on
		case err != nil && errors.Is(ctx.Err(), context.Canceled):
			return err // the name server is not to blame
		}
		n.ended = time.Now()
		n.err = err
		if err != nil {
			return err
		}
		n.full = isFull(response)
		changes := n.add(response)
		n.settled = float64(changes) <= fewChanges*float64(len(response))
		if !n.full || changes == 0 || queries == maxQueries {
			n.completed = n.ended
			return nil
		}
		if wasFull && n.settled && !need.lacks(n) {
			return nil
		}
	}
}

// add takes in a response, and returns how many addresses it has added or dropped. A response
// replaces all earlier ones, unless it is full.
func (n *hostName) add(response []endpoint) (changes int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !isFull(response) {
		clear(n.seen)
	}
	now, before := time.Now(), len(n.seen)
	for _, e := range response {
		if _, known := n.seen[e]; known || len(n.seen) < maxTargets {
			n.seen[e] = now
		}
	}
	merged := len(n.seen)
	maps.DeleteFunc(n.seen, func(_ endpoint, at time.Time) bool { return now.Sub(at) > keepUnseen })
	added, dropped := merged-before, merged-len(n.seen)
	return added + dropped
}

// hasAny reports whether the name has an address that is wanted.
func (n *hostName) hasAny(wanted func(endpoint) bool) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for e := range n.seen {
		if wanted(e) {
			return true
		}
	}
	return false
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
