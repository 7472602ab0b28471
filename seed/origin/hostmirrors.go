package origin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/hostmirrors"
)

// hostMirrors has the mirrors from Config.HostMirrors that requests have used.
type hostMirrors struct {
	dial  dialer
	known *lru.Cache[hostmirrors.Mirror, *hostMirror]
}

// hostMirror is a mirror that this host's runtime would ask if there were no meshd.
type hostMirror struct {
	pulse hostmirrors.Pulse

	mu        sync.Mutex // guards what follows
	ep        *endpoint  // nil until its settings could be read
	problem   error      // why the last request went past it; nil if it had a proper answer
	delivered bool       // it needs no login, so a 401 is about one repository
	downUntil time.Time
}

// HostMirror is the state of one of the host's mirrors.
type HostMirror struct {
	URL string
	Err error // why the last request went past the mirror, unless it only lacked the content
}

// HostMirrors returns the host's mirrors that requests have used.
func (c *Client) HostMirrors() (out []HostMirror) {
	for _, m := range c.hostMirrors.known.Keys() {
		if h, ok := c.hostMirrors.known.Peek(m); ok {
			h.mu.Lock()
			out = append(out, HostMirror{m.URL, h.problem})
			h.mu.Unlock()
		}
	}
	slices.SortFunc(out, func(a, b HostMirror) int { return cmp.Compare(a.URL, b.URL) })
	return out
}

// hostMirrorsFor returns the host's mirrors that may answer q. They get pulls only.
func (c *Client) hostMirrorsFor(q *query) []hostmirrors.Mirror {
	reference, manifest := strings.CutPrefix(q.url.Path, q.ep.base.Path+"/"+q.repository+"/manifests/")
	beforePush := q.blob && q.final404
	if pull := (manifest || q.blob) && q.replayable() && !beforePush; !pull {
		return nil
	}
	byTag := manifest && !strings.Contains(reference, ":")
	return slices.DeleteFunc(c.hostMirrorsAt(q.ep), func(m hostmirrors.Mirror) bool { return byTag && !m.Tags || !byTag && !m.Content })
}

// HostMirrorsOf returns the host's mirrors through which this node reads from a registry.
func (c *Client) HostMirrorsOf(registry string) []hostmirrors.Mirror {
	ep, err := c.endpoint(registry)
	if err != nil {
		return nil
	}
	return c.hostMirrorsAt(ep)
}

// hostMirrorsAt returns none for a registry for which the operator has named addresses or mirrors.
func (c *Client) hostMirrorsAt(ep *endpoint) (out []hostmirrors.Mirror) {
	if c.cfg.HostMirrors == nil || len(ep.addresses) > 1 || *ep.base != *defaultBase(ep.name) {
		return nil
	}
	for _, m := range c.cfg.HostMirrors(ep.name) {
		if base, err := ParseAddress(m.URL); err == nil && base.Scheme == "https" && base.Path == apiRoot && Canonical(base.Host) == ep.name {
			break // the registry itself, which gets the client's login
		}
		out = append(out, m)
	}
	return out
}

// sendToHostMirror sends q without credentials. It waits as long as for a registry, because a cache
// may have to fetch the content first.
func (c *Client) sendToHostMirror(ctx context.Context, q *query, m hostmirrors.Mirror) (*answer, error) {
	h := new(hostMirror)
	if known, ok, _ := c.hostMirrors.known.PeekOrAdd(m, h); ok {
		h = known
	}
	ep, err := h.endpoint(c, m)
	if err != nil {
		return nil, q.fail(errors.Join(ErrUnreachable, err))
	}
	there := q.at(ep.addresses[0], false)
	there.ep, there.cred, there.moreAddresses = ep, credential{}, !m.Server
	if q.getFollows {
		there.patience = 0
	}
	if m.Namespace {
		there.url.RawQuery = url.Values{"ns": {q.ep.name}}.Encode()
	}
	var a *answer
	send := func(ctx context.Context) bool {
		a, err = c.sendWithRetries(ctx, there)
		return isSilence(err)
	}
	if m.Server { // there is no other way
		send(ctx)
	} else if why := h.pulse.Ask(ctx, m.URL, direct{ep}, send); why != nil {
		a, err = nil, q.fail(fmt.Errorf("%w: %w", ErrUnreachable, why))
	}
	if ctx.Err() == nil {
		h.note(m, err)
	}
	return a, err
}

// endpoint returns how to reach the mirror, or why it is not asked now.
func (h *hostMirror) endpoint(c *Client, m hostmirrors.Mirror) (*endpoint, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ep == nil {
		_, name, _ := strings.Cut(m.URL, "://")
		h.ep, h.problem = newEndpoint(c.cfg, c.hostMirrors.dial, name, Registry{URL: m.URL, CA: m.CA, Insecure: m.Insecure})
		if h.ep != nil {
			h.ep.tunnels = c.tunnels
		}
	}
	if h.ep == nil || time.Now().Before(h.downUntil) {
		return nil, h.problem
	}
	return h.ep, nil
}

// note takes the result of a request. Only a time-out makes a mirror down: caches answer 5xx for
// single images that they cannot get.
func (h *hostMirror) note(m hostmirrors.Mirror, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.delivered = h.delivered || err == nil
	wantsLogin := !h.delivered && errors.Is(err, ErrUnauthorized)
	if !addressFailed(err) && !wantsLogin && !errors.Is(err, ErrRefused) {
		err = nil
	}
	if err != nil && h.problem == nil {
		log.Warnw("cannot read through a mirror of this host", "addr", m.URL, "err", err)
	}
	h.problem, h.downUntil = err, time.Time{}
	if errors.Is(err, ErrTimeout) && !m.Server {
		h.downUntil = time.Now().Add(downTime)
	}
}

func (hs *hostMirrors) closeIdle() {
	for _, h := range hs.known.Values() {
		h.mu.Lock()
		if h.ep != nil {
			h.ep.connections().closeIdle()
		}
		h.mu.Unlock()
	}
}
