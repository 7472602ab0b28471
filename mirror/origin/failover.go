package origin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/openfiles"
)

const (
	// For downTime after a failure, an address of the registry or a mirror is tried last.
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
	state     *mirror      // of a mirror; set by newClient
	downUntil atomic.Int64 // of the registry's own address, in Unix nanoseconds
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
	case ctx.Err() == nil && addressFailed(err) && !errors.Is(err, oci.ErrThrottled): // other repositories may have limits of their own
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
	if openfiles.Exhausted(err) {
		return false
	}
	return e.Status == 0 || e.Status >= 500 || e.Status == http.StatusTooManyRequests
}

// configuredSources returns the mirrors in Registry.Mirrors as sources for q.
func configuredSources(q *query) (out []*source) {
	for _, a := range q.ep.addresses {
		if a.mirror && q.replayable() {
			out = append(out, &source{q: q.atMirror(a), mirror: a.state})
		}
	}
	return out
}

// at returns the endpoint for one address of a registry. A mirror's tokens are cached separately.
func (ep *endpoint) at(a *address) *endpoint {
	there := *ep
	there.base, there.allowHTTP = a.base, a.allowHTTP
	if a.mirror {
		there.name = a.base.Host
		there.connections = func() connections { return connections{all: ep.connections().all} } // without the client certificate
	}
	return &there
}

// at returns a copy of q for one address of its registry. moreAddresses says whether another address
// can be tried if this one fails.
func (q *query) at(a *address, moreAddresses bool) *query {
	out := *q
	out.ep, out.moreAddresses, out.header = q.ep.at(a), moreAddresses, q.header.Clone()
	if moreAddresses {
		out.patience = headerTimeout / failoverShare
	}
	u := *q.url
	u.Scheme, u.Host = a.base.Scheme, a.base.Host
	u.Path = a.base.Path + strings.TrimPrefix(u.Path, q.ep.base.Path)
	out.url = &u
	return &out
}

// atMirror returns a copy of q for a mirror, which gets one attempt and no credentials.
func (q *query) atMirror(a *address) *query {
	out := q.at(a, false)
	out.cred, out.moreAddresses = credential{}, true
	if q.getFollows {
		out.patience = 0
	}
	return out
}
