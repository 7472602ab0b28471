package bootstrap

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	madns "github.com/multiformats/go-multiaddr-dns"
)

// askAgainAfter is how soon a name is looked up again if the name server is silent, or if the
// look-up has failed and the node is alone. A new node of a cluster reaches the cluster's name server
// only when its network plug-in runs, and its pods begin to pull at that moment.
const askAgainAfter = 750 * time.Millisecond

// eagerResolver does not wait for the system's time-out of 5 s before it repeats a question. Earlier
// questions stay open, so a slow name server works too.
type eagerResolver struct {
	madns.BasicResolver
	lookup func(ctx context.Context, name string) ([]net.IPAddr, error)
}

func newResolver() (*madns.Resolver, error) {
	lookup := func(ctx context.Context, name string) ([]net.IPAddr, error) {
		return new(net.Resolver).LookupIPAddr(ctx, name) // a shared one would join the open question
	}
	return madns.NewResolver(madns.WithDefaultResolver(eagerResolver{net.DefaultResolver, lookup}))
}

// LookupIPAddr returns the result of the first look-up that ends.
func (r eagerResolver) LookupIPAddr(ctx context.Context, name string) ([]net.IPAddr, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		addrs []net.IPAddr
		err   error
	}
	first := make(chan result, 1)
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
			return got.addrs, got.err
		case <-time.After(askAgainAfter):
		}
	}
}

func isLookupError(err error) bool { return errors.As(err, new(*net.DNSError)) }

// firstName knows how long the node has waited for the first name to be resolved.
type firstName struct {
	asked    atomic.Pointer[time.Time]
	answered atomic.Bool
}

func (f *firstName) noteQuestion() {
	now := time.Now()
	f.asked.CompareAndSwap(nil, &now)
}

func (f *firstName) noteAnswer() { f.answered.Store(true) }

// limit returns a context for look-ups that a pull waits for. Pulls do not wait for a name server that
// has had time to answer and never did.
func (f *firstName) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if asked := f.asked.Load(); asked != nil && !f.answered.Load() {
		return context.WithDeadline(ctx, asked.Add(askAgainAfter))
	}
	return context.WithCancel(ctx)
}
