package route

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"sync"
	"syscall"
	"time"
)

const (
	lookupTimeout = time.Second // for one name; without external DNS, lookups may hang
	lookupTTL     = time.Minute
	maxNames      = 1024
)

// ErrUnverified means that a request would go through a proxy to a host that another server named,
// and that no TLS certificate proves which host answers.
var ErrUnverified = errors.New("through a proxy, only https with a verified certificate is allowed here (hosts in NO_PROXY are contacted directly)")

// Control checks an address before a connection is made, like the field Control of a [net.Dialer].
type Control func(network, address string, c syscall.RawConn) error

// Target is where a request through a proxy goes.
type Target struct {
	URL *url.URL
	// Control is the check for direct connections to the target. nil allows all addresses.
	Control Control
	// Referred means that a server named the URL, in a redirect for example, and not the user.
	Referred bool
	// Unverified means that the certificate is not checked.
	Unverified bool
}

// Check decides whether a request may go through a proxy. The package comment has the rules. It
// returns the addresses of the target that are known on this host, perhaps none.
func (p *Proxies) Check(ctx context.Context, t Target) ([]netip.Addr, error) {
	host := t.URL.Hostname()
	literal, err := netip.ParseAddr(host)
	addrs := []netip.Addr{literal}
	if err != nil {
		if t.Referred && (t.URL.Scheme != "https" || t.Unverified) {
			return nil, fmt.Errorf("%s://%s: %w", t.URL.Scheme, t.URL.Host, ErrUnverified)
		}
		if addrs, err = p.names.lookup(ctx, host); err != nil {
			return nil, err
		}
	}
	for _, a := range addrs {
		if t.Control == nil {
			break
		}
		if err := t.Control("tcp", netip.AddrPortFrom(a, port(t.URL)).String(), nil); err != nil {
			return nil, err
		}
	}
	return addrs, nil
}

// names looks up host names and keeps the results for lookupTTL. It is safe for concurrent use.
type names struct {
	resolver Resolver

	mu    sync.Mutex
	known map[string]lookup
}

type lookup struct {
	addrs []netip.Addr // empty if the name is unknown here
	until time.Time
}

// lookup returns the addresses of a host. It returns none if this host cannot resolve the name, and
// an error only if ctx has ended. Only the first request waits for a name that cannot be resolved:
// later ones look it up in the background.
func (n *names) lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	n.mu.Lock()
	l, known := n.known[host]
	old := known && time.Now().After(l.until)
	unresolved := known && len(l.addrs) == 0
	if old && unresolved {
		n.known[host] = lookup{until: time.Now().Add(lookupTTL)}
	}
	n.mu.Unlock()
	switch {
	case known && !old:
		return l.addrs, nil
	case unresolved:
		go func() { _, _ = n.resolve(context.WithoutCancel(ctx), host) }() // ends within lookupTimeout
		return nil, nil
	}
	return n.resolve(ctx, host)
}

// resolve asks the resolver and keeps the result.
func (n *names) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	bounded, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	addrs, err := n.resolver.LookupNetIP(bounded, "ip", host)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		addrs = nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.known) >= maxNames {
		clear(n.known)
	}
	n.known[host] = lookup{addrs, time.Now().Add(lookupTTL)}
	return addrs, nil
}
