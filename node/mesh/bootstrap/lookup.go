package bootstrap

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/meshd-project/meshd/internal/sockets"
)

// askAgainAfter is how soon a name is looked up again if the name server is silent, or if the
// look-up has failed and the node is alone. A new node of a cluster reaches the cluster's name server
// only when its network plug-in runs, and its pods begin to pull at that moment.
const askAgainAfter = 750 * time.Millisecond

// eagerResolver repeats a DNS query without waiting for the system's timeout of 5 s. Earlier
// queries stay open, so a slow name server works too.
type eagerResolver struct {
	madns.BasicResolver
	lookup func(ctx context.Context, name string) ([]net.IPAddr, error)
	// large has the names that have had ManyAddrs addresses or more. Their responses take a busy
	// name server longer than askAgainAfter, and a repeated question would add to its load.
	large sync.Map
}

func newResolver(network sockets.Network) (*madns.Resolver, error) {
	lookup := func(ctx context.Context, name string) ([]net.IPAddr, error) {
		return new(net.Resolver).LookupIPAddr(ctx, name) // a shared resolver would wait for the open query instead
	}
	if network != nil {
		lookup = network.LookupIPAddr
	}
	return madns.NewResolver(madns.WithDefaultResolver(&eagerResolver{BasicResolver: net.DefaultResolver, lookup: lookup}))
}

// LookupIPAddr returns the result of the first look-up that ends.
func (r *eagerResolver) LookupIPAddr(ctx context.Context, name string) ([]net.IPAddr, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		addrs []net.IPAddr
		err   error
	}
	first := make(chan result, 1)
	pause := askAgainAfter
	if _, large := r.large.Load(name); large {
		pause = resolveTimeout
	}
	for {
		go func() {
			addrs, err := r.lookup(ctx, name)
			select {
			case first <- result{addrs, err}:
			default:
			}
		}()
		select {
		case got := <-first:
			if len(got.addrs) >= ManyAddrs {
				r.large.Store(name, nil)
			}
			return got.addrs, got.err
		case <-time.After(pause):
		}
	}
}

// refresh looks up an address with a DNS name, unless its entry in lastNames meets the need.
func (b *Bootstrapper) refresh(ctx context.Context, name multiaddr.Multiaddr, need need, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return b.lastNames.of(name.String()).refresh(ctx, need, func(ctx context.Context) ([]endpoint, error) {
		b.firstName.noteQuestion()
		response, err := b.query(ctx, name)
		if err == nil {
			b.firstName.noteAnswer()
		}
		return response, err
	})
}

// query asks the name server once. Resolver.Resolve returns at most 100 addresses, so query uses it
// only for /dnsaddr.
func (b *Bootstrapper) query(ctx context.Context, name multiaddr.Multiaddr) (out []endpoint, err error) {
	if name[0].Code() == multiaddr.P_DNSADDR {
		addrs, err := b.Resolver.Resolve(ctx, name)
		for _, a := range addrs {
			if e, ok := endpointOf(a); ok {
				out = append(out, e)
			}
		}
		return out, err
	}
	port := binary.BigEndian.Uint16(name[1].RawValue())
	addrs, err := b.Resolver.LookupIPAddr(ctx, name[0].Value())
	for _, a := range addrs {
		if ip, ok := netip.AddrFromSlice(a.IP); ok {
			out = append(out, endpoint{addr: netip.AddrPortFrom(ip.Unmap(), port)})
		}
	}
	return out, err
}

func isLookupError(err error) bool { return errors.As(err, new(*net.DNSError)) }

// firstName tracks how long the node has waited for its first successful look-up.
type firstName struct {
	asked    atomic.Pointer[time.Time]
	answered atomic.Bool
}

func (f *firstName) noteQuestion() {
	now := time.Now()
	f.asked.CompareAndSwap(nil, &now)
}

func (f *firstName) noteAnswer() { f.answered.Store(true) }

// limit returns a context for look-ups that a pull waits for. If the name server has never
// responded, the context ends askAgainAfter after the first query, so that pulls do not wait for
// it again and again.
func (f *firstName) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if asked := f.asked.Load(); asked != nil && !f.answered.Load() {
		return context.WithDeadline(ctx, asked.Add(askAgainAfter))
	}
	return context.WithCancel(ctx)
}
