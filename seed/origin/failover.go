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

// order returns the addresses to try. First come the mirrors that are not down, then the
// registry's own addresses that are not down, then its own addresses that are down. An address is
// down for downTime after a request failed there. So the last address is always one of the
// registry's own.
func (ep *endpoint) order(now time.Time) []*address {
	var mirrors, up, down []*address
	for _, a := range ep.addresses {
		switch isDown := a.down(now); {
		case a.mirror && isDown:
		case a.mirror:
			mirrors = append(mirrors, a)
		case isDown:
			down = append(down, a)
		default:
			up = append(up, a)
		}
	}
	return append(append(mirrors, up...), down...)
}

// sendToAddresses sends q to the addresses of its registry in turn, until one gives a final
// answer. An answer is final if it is 2xx or 304 from a mirror, or anything but 429 and 5xx from
// the registry itself. All addresses but the last get one attempt with a shorter time-out. A query
// that must not be repeated goes to the registry's first own address only.
func (c *Client) sendToAddresses(ctx context.Context, q *query) (*answer, error) {
	if len(q.ep.addresses) < 2 || !q.replayable() {
		return c.sendWithRetries(ctx, q)
	}
	order := q.ep.order(time.Now())
	for i, at := range order {
		last := i == len(order)-1
		a, err := c.sendWithRetries(ctx, q.at(at, !last))
		if err == nil {
			at.downUntil.Store(0)
			return a, nil
		}
		if ctx.Err() != nil {
			return nil, err
		}
		failed := addressFailed(err)
		if failed && !errors.Is(err, ErrThrottled) { // other repositories may have limits of their own
			at.downUntil.Store(time.Now().Add(downTime).UnixNano())
		}
		if last || !at.mirror && !failed {
			return nil, err
		}
		log.Debugw("address of the registry failed, trying the next one", "origin", q.ep.name, "addr", at.base.Host, "err", err)
	}
	return c.sendWithRetries(ctx, q) // unreachable: order is never empty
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
