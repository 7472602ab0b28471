package origin

import (
	"context"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
)

// These timeouts say how long requests may wait for a host before it counts as unreached. The time
// runs from the first of several requests, so that a pull loses it only once.
const (
	lookupPatience  = 750 * time.Millisecond // for the DNS look-up
	connectPatience = 2 * time.Second        // for a connection; one lost packet takes a second
	leastPatience   = 25 * time.Millisecond  // the least that each request waits
)

type (
	unreachedKey struct{}
	reachedKey   struct{}
)

// WhenUnreached returns a context whose requests call notify if this node seems unable to reach
// the registry or its token server. That is the case if connecting to the last address is slow,
// unless the previous request got a connection. The request goes on.
func WhenUnreached(ctx context.Context, notify func()) context.Context {
	return context.WithValue(ctx, unreachedKey{}, notify)
}

// WhenReached returns a context whose requests call notify to withdraw their report to
// WhenUnreached. They do so if the connection succeeds after all, even if the request has been
// cancelled since.
func WhenReached(ctx context.Context, notify func()) context.Context {
	return context.WithValue(ctx, reachedKey{}, notify)
}

// contacts remembers to which hosts this node has got a connection.
type contacts struct {
	mu    sync.Mutex // held while an entry changes
	known *lru.Cache[string, contact]
	first firstDials
}

type contact struct {
	reached bool
	since   time.Time // when requests began to wait for a host that is not reached
}

func (cs *contacts) set(host string, c contact) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.known.Add(host, c)
}

// begin notes that a request needs a connection to a host.
func (cs *contacts) begin(host string) contact {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c, _ := cs.known.Get(host)
	if !c.reached && time.Since(c.since) > dialTimeout {
		c.since = time.Now()
		cs.known.Add(host, c)
	}
	return c
}

// watch returns the context for one HTTP request to u, and a function to call when it has returned.
func (cs *contacts) watch(ctx context.Context, u *url.URL) (_ context.Context, end func()) {
	var resolving, reported, connected atomic.Bool
	var timers []*time.Timer
	began, before := time.Now(), cs.begin(u.Host)
	if notify, ok := ctx.Value(unreachedKey{}).(func()); ok && !before.reached {
		after := func(patience time.Duration, applies func() bool) {
			timers = append(timers, time.AfterFunc(max(patience-began.Sub(before.since), leastPatience), func() {
				if applies() && !connected.Load() {
					reported.Store(true)
					notify()
				}
			}))
		}
		after(lookupPatience, resolving.Load)
		after(connectPatience, func() bool { return true })
	}
	// A dial outlives a cancelled request. If it succeeds late, later requests wait for the host.
	reached := func() {
		connected.Store(true)
		cs.set(u.Host, contact{reached: true})
		if notify, ok := ctx.Value(reachedKey{}).(func()); ok && reported.Load() {
			notify()
		}
	}
	trace := &httptrace.ClientTrace{
		DNSStart: func(httptrace.DNSStartInfo) { resolving.Store(true) },
		DNSDone:  func(httptrace.DNSDoneInfo) { resolving.Store(false) },
		ConnectDone: func(_, _ string, err error) {
			if err == nil && u.Scheme == "http" { // with https, it may only be the connection to a proxy
				reached()
			}
		},
		TLSHandshakeStart: reached,
		GotConn:           func(httptrace.GotConnInfo) { reached() },
	}
	return httptrace.WithClientTrace(cs.first.watch(ctx, u.Host), trace), func() {
		for _, t := range timers {
			t.Stop()
		}
		if !connected.Load() && (ctx.Err() == nil || time.Since(began) > dialTimeout/2) {
			cs.set(u.Host, contact{})
		}
	}
}
