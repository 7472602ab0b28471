package origin

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/openfiles"
)

const (
	// recheckTimeout replaces connectPatience in NeedsProxy for recheckTTL after a failure, so
	// that a pull waits for connectPatience only once. The dial goes on after the timeout, and its
	// success counts for the next request.
	recheckTimeout = 50 * time.Millisecond
	recheckTTL     = time.Minute
)

// NeedsProxy reports whether this node seems to need the client's proxy to reach a registry. That
// is so if the client of ctx has a proxy that this node lacks, and this node has never had a
// connection to the registry and gets none now, not even through a seed.
func (c *Client) NeedsProxy(ctx context.Context, registry string) bool {
	ep, err := c.endpoint(registry)
	if err != nil || c.cfg.ClientHasProxy == nil {
		return false
	}
	dials, host := &c.contacts.first, ep.base.Host
	before, _ := dials.known.Get(host)
	switch {
	case before.succeeded, !c.cfg.ClientHasProxy(agentOf(ctx)):
		return false
	case ep.proxies.For(ep.base) != nil, c.hasOtherSources(ep):
		return false
	}
	timeout := connectPatience
	if time.Since(before.neededProxy) < recheckTTL {
		timeout = recheckTimeout
	}
	probe, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = c.ping(dials.watch(probe, host), c.withHostAccess(ep))
	if openfiles.Exhausted(err) {
		return false
	}
	if err == nil {
		dials.note(host, true)
	}
	return ctx.Err() == nil && dials.giveUp(host)
}

// BlockedFor returns how long this node has failed to connect to a registry to which it has never
// had a connection. That suggests a firewall rather than an outage. The result is 0 if a request
// has an alternative: a mirror, a second address or a seed. The wait for a name server counts only
// after the look-up has failed.
func (c *Client) BlockedFor(registry string) time.Duration {
	ep, err := c.endpoint(registry)
	if err != nil {
		return 0
	}
	waited := c.contacts.first.waited(ep.base.Host)
	if waited == 0 || c.hasOtherSources(ep) {
		return 0
	}
	if c.tunnels != nil && len(c.tunnels.Seeds()) > 0 {
		return 0
	}
	return waited
}

func (c *Client) hasOtherSources(ep *endpoint) bool {
	return len(ep.addresses) > 1 || len(c.HostMirrorsOf(ep.name)) > 0
}

// firstDials tracks the dials to each host until one has succeeded.
type firstDials struct {
	mu    sync.Mutex // held while an entry changes
	known *lru.Cache[string, dialSeries]
}

// dialSeries describes a series of dials, each of which came within dialTimeout of the one before.
type dialSeries struct {
	first, last time.Time
	succeeded   bool      // in this series or an earlier one
	neededProxy time.Time // the last call of giveUp
}

// giveUp notes that a probe of a host has ended, and reports whether there still is no connection.
func (fd *firstDials) giveUp(host string) bool {
	fd.mu.Lock()
	defer fd.mu.Unlock()
	s, _ := fd.known.Get(host)
	s.neededProxy = time.Now()
	fd.known.Add(host, s)
	return !s.succeeded
}

func (fd *firstDials) waited(host string) time.Duration {
	s, _ := fd.known.Get(host)
	if s.succeeded || time.Since(s.last) > dialTimeout {
		return 0
	}
	return time.Since(s.first)
}

// watch returns the context for a request to a host.
func (fd *firstDials) watch(ctx context.Context, host string) context.Context {
	if s, _ := fd.known.Get(host); s.succeeded {
		return ctx
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		ConnectStart: func(_, _ string) { fd.note(host, false) },
		ConnectDone: func(_, _ string, err error) {
			if err == nil {
				fd.note(host, true)
			}
		},
		GotConn: func(httptrace.GotConnInfo) { fd.note(host, true) },
	})
}

// noteError records the error of a request. A failed DNS look-up counts as a failed dial.
func (fd *firstDials) noteError(host string, err error) {
	var lookup *net.DNSError
	if errors.As(err, &lookup) {
		fd.note(host, false)
	}
}

func (fd *firstDials) note(host string, succeeded bool) {
	fd.mu.Lock()
	defer fd.mu.Unlock()
	s, _ := fd.known.Get(host)
	if time.Since(s.last) > dialTimeout {
		s.first = time.Now()
	}
	s.last = time.Now()
	s.succeeded = s.succeeded || succeeded
	fd.known.Add(host, s)
}
