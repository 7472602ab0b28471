package origin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// For downTime after a failure, an address of the registry is tried last, and a mirror not
	// at all.
	downTime = 30 * time.Second
	// If a request can be followed by one to another address, its time-out is headerTimeout divided
	// by failoverShare. If a GET can follow a HEAD, it is divided by headShare.
	failoverShare = 3
	headShare     = 2
)

// address is a URL at which a registry can be reached: a mirror's or one of the registry's own.
type address struct {
	base      *url.URL
	allowHTTP bool         // may refer to http URLs
	mirror    bool         // gets no credentials; if it refuses a request, the registry gets it
	downUntil atomic.Int64 // Unix nanoseconds
}

func (a *address) down(now time.Time) bool { return a.downUntil.Load() > now.UnixNano() }

// addresses returns the mirrors and then the registry's own addresses, each in the order of the
// configuration.
func (r Registry) addresses(name string) ([]*address, error) {
	var out []*address
	add := func(mirror bool, urls ...string) error {
		for _, u := range urls {
			base, err := Registry{URL: u}.base(name)
			if err != nil {
				return err
			}
			out = append(out, &address{base: base, allowHTTP: r.Insecure || base.Scheme == "http", mirror: mirror})
		}
		return nil
	}
	err := errors.Join(add(true, r.Mirrors...), add(false, r.URL), add(false, r.URLs...))
	return out, err
}

// order returns the registry's own addresses: first those that are not down, then the others.
func (ep *endpoint) order(now time.Time) []*address {
	var up, down []*address
	for _, a := range ep.addresses {
		switch {
		case a.mirror:
		case a.down(now):
			down = append(down, a)
		default:
			up = append(up, a)
		}
	}
	return append(up, down...)
}

// send sends q to the mirrors of its registry and to the registry itself, until one delivers.
func (c *Client) send(ctx context.Context, q *query) (*answer, error) {
	if !q.registryFirst {
		if a, final, err := c.sendToMirrors(ctx, q); final {
			return a, err
		}
		return c.sendToAddresses(ctx, q)
	}
	a, err := c.sendToAddresses(ctx, q)
	if err != nil && ctx.Err() == nil {
		if a, _, _ := c.sendToMirrors(ctx, q); a != nil {
			return a, nil
		}
	}
	return a, err
}

// sendToMirrors sends q to each mirror in turn. final is false if the registry is to be asked.
func (c *Client) sendToMirrors(ctx context.Context, q *query) (a *answer, final bool, err error) {
	for _, m := range c.hostMirrorsFor(q) {
		if a, err = c.sendToHostMirror(ctx, q, m); err == nil {
			a.fromMirror = true
		}
		if err == nil || m.Server || ctx.Err() != nil {
			return a, true, err
		}
	}
	for _, at := range q.ep.addresses {
		if !at.mirror || at.down(time.Now()) || !q.replayable() {
			continue
		}
		if a, err = c.sendToAddress(ctx, q, at, true); err == nil {
			a.fromMirror = true
		}
		if err == nil || ctx.Err() != nil {
			return a, true, err
		}
	}
	return nil, false, nil
}

// sendToAddresses sends q to the registry's own addresses in turn, until one responds with anything
// but 429 and 5xx. All addresses but the last get one attempt with a shorter time-out. A query that
// must not be repeated goes to the first address only.
func (c *Client) sendToAddresses(ctx context.Context, q *query) (a *answer, err error) {
	if len(q.ep.addresses) < 2 || !q.replayable() {
		return c.sendWithRetries(ctx, q)
	}
	order := q.ep.order(time.Now())
	for i, at := range order {
		if a, err = c.sendToAddress(ctx, q, at, i < len(order)-1); !addressFailed(err) || ctx.Err() != nil {
			break
		}
	}
	return a, err
}

// sendToAddress sends q to one address, and notes whether that is down.
func (c *Client) sendToAddress(ctx context.Context, q *query, at *address, moreAddresses bool) (*answer, error) {
	a, err := c.sendWithRetries(ctx, q.at(at, moreAddresses))
	switch {
	case err == nil:
		at.downUntil.Store(0)
	case ctx.Err() == nil && addressFailed(err) && !errors.Is(err, ErrThrottled): // other repositories may have limits of their own
		at.downUntil.Store(time.Now().Add(downTime).UnixNano())
		log.Debugw("address of the registry failed", "origin", q.ep.name, "addr", at.base.Host, "err", err)
	}
	return a, err
}

// addressFailed reports whether err is a failure of this address only, so that another address of
// the registry may work.
func addressFailed(err error) bool {
	var e *Error
	if !errors.As(err, &e) || errors.Is(err, ErrRefused) || errors.Is(err, ErrReference) {
		return false
	}
	return e.Status == 0 || e.Status >= 500 || e.Status == http.StatusTooManyRequests
}

// at returns a copy of q for one address of its registry. A mirror gets no credentials, and its
// tokens are cached separately. moreAddresses says whether another address can be tried if this
// one fails.
func (q *query) at(a *address, moreAddresses bool) *query {
	ep := *q.ep
	ep.base, ep.allowHTTP = a.base, a.allowHTTP
	out := *q
	out.ep, out.moreAddresses, out.header = &ep, moreAddresses, q.header.Clone()
	if moreAddresses {
		out.patience = headerTimeout / failoverShare
	}
	if a.mirror {
		ep.name = a.base.Host
		ep.connections = func() connections { return connections{all: q.ep.connections().all} } // without the client certificate
		out.cred = credential{}
	}
	u := *q.url
	u.Scheme, u.Host = a.base.Scheme, a.base.Host
	u.Path = a.base.Path + strings.TrimPrefix(u.Path, q.ep.base.Path)
	out.url = &u
	return &out
}
