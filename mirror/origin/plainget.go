package origin

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin/route"
)

// Some registries, and proxies before them, serve content only by a plain GET. They answer a HEAD
// or a request with a Range with any status, with an unusable header, or not at all. So after such
// a request has failed, a plain GET follows. If that succeeds, the repository gets no more requests
// of the failed kind for plainGetTTL. Other repositories may be served in another way, for example
// if this one is a cache of another registry.
const (
	rangeRequest requestKind = "Range"
	headRequest  requestKind = "HEAD"
)

const (
	plainGetTTL    = 10 * time.Minute
	maxUnsupported = 1 << 14 // entries
)

// requestKind is a kind of request that a registry may not support.
type requestKind string

// unsupported remembers which kinds of requests each repository does not support. It is safe for
// concurrent use.
type unsupported struct {
	mu    sync.Mutex // held to change an entry
	known *lru.Cache[unsupportedKey, unsupportedKind]
}

type unsupportedKey struct {
	registry   string
	repository string // "" for all of them
	kind       requestKind
}

// unsupportedKeys returns the keys for the repository of q, and for its whole registry.
func unsupportedKeys(q *query, kind requestKind) (repository, registry unsupportedKey) {
	return unsupportedKey{q.ep.name, q.repository, kind}, unsupportedKey{q.ep.name, "", kind}
}

// unsupportedKind says when requests of one kind last worked and last failed, and until when they
// are not sent. until is zero if the failure may have been an accident.
type unsupportedKind struct{ worked, failed, until time.Time }

// has reports whether the repository of q is known not to support requests of this kind.
func (u *unsupported) has(q *query, kind requestKind) bool {
	repository, registry := unsupportedKeys(q, kind)
	here, _ := u.known.Get(repository)
	everywhere, _ := u.known.Get(registry)
	return time.Now().Before(here.until) || time.Now().Before(everywhere.until)
}

// add records that a request of this kind, sent at the time begun, has failed with err, and that a
// plain GET for the same content has succeeded. If the registry may just have been busy or
// restarting, a second failure in a row has to confirm the first one.
//
// A time-out counts for the whole registry, unless such requests work in some repository. Otherwise
// the first pull from each repository would have to wait for it again.
func (u *unsupported) add(q *query, kind requestKind, begun time.Time, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	key, registry := unsupportedKeys(q, kind)
	if errors.Is(err, ErrTimeout) && !u.workedLately(q, kind) {
		key = registry
	}
	now := time.Now()
	before, _ := u.known.Get(key)
	switch {
	case begun.Before(before.worked):
		return
	case mayBeAccident(kind, err) && (before.failed.IsZero() || begun.Before(before.failed)):
		u.known.Add(key, unsupportedKind{failed: now})
		return
	}
	log.Infow("registry refuses a kind of request, using plain GETs for a while",
		"origin", key.registry, "repository", key.repository, "kind", string(kind), "dur", plainGetTTL, "err", err)
	u.known.Add(key, unsupportedKind{failed: now, until: now.Add(plainGetTTL)})
}

// pause records that a repository has refused a request of this kind. It gets none for plainGetTTL.
func (u *unsupported) pause(q *query, kind requestKind) {
	u.mu.Lock()
	defer u.mu.Unlock()
	repository, _ := unsupportedKeys(q, kind)
	u.known.Add(repository, unsupportedKind{until: time.Now().Add(plainGetTTL)})
}

// mayBeAccident reports whether the next request of the same kind may succeed, although one failed
// with err. The timeout of a range does not count as an accident: that request goes on, and a late
// response shows that ranges work.
func mayBeAccident(kind requestKind, err error) bool {
	var e *Error
	return errors.As(err, &e) && e.retry || kind == headRequest && errors.Is(err, ErrTimeout)
}

// workedLately reports whether a request of this kind has worked within plainGetTTL, in any
// repository of the registry of q.
func (u *unsupported) workedLately(q *query, kind requestKind) bool {
	_, registry := unsupportedKeys(q, kind)
	k, _ := u.known.Get(registry)
	return time.Since(k.worked) < plainGetTTL
}

// works records that the repository of q supports requests of this kind.
func (u *unsupported) works(q *query, kind requestKind) {
	u.mu.Lock()
	defer u.mu.Unlock()
	repository, registry := unsupportedKeys(q, kind)
	u.known.Add(repository, unsupportedKind{worked: time.Now()})
	u.known.Add(registry, unsupportedKind{worked: time.Now()})
}

// plainGetMayHelp reports whether a plain GET may succeed after another request for the same
// content failed with err. It returns false if the registry was not reached or is overloaded, or
// if the request was invalid or cancelled.
func plainGetMayHelp(ctx context.Context, err error) bool {
	var e *Error
	var dial *net.OpError
	var dns *net.DNSError
	var verify *tls.CertificateVerificationError
	var proxy *route.RefusedError
	switch {
	case ctx.Err() != nil, !errors.As(err, &e):
		return false
	case errors.Is(err, ErrRefused), errors.Is(err, ErrReference), errors.Is(err, ErrClosed):
		return false
	case errors.As(err, &dial) && (dial.Op == "dial" || dial.Op == "proxyconnect"), errors.As(err, &proxy):
		return false
	case errors.As(err, &dns), errors.As(err, &verify):
		return false
	}
	return e.Status != http.StatusServiceUnavailable
}

// needsBody reports whether only a GET can tell what the error of a HEAD means.
func needsBody(err error) bool {
	var e *Error
	return errors.As(err, &e) && oci.Response{Status: e.Status, Harbor: e.fromHarbor}.NeedsBody()
}

// headOrGet sends the HEAD q. If the registry does not support HEAD, or check refuses its answer, headOrGet
// makes q a GET for the same content and sends that.
func (c *Client) headOrGet(ctx context.Context, q *query, check func(*answer) error) (*answer, error) {
	get := *q
	get.method, get.patience = http.MethodGet, 0
	if c.unsupported.has(q, headRequest) {
		*q = get
		return c.send(ctx, q)
	}
	q.getFollows, q.patience = true, headerTimeout/headShare
	begun := time.Now()
	send := c.send
	if !q.blob {
		send = c.sendPatientHead
	}
	a, refusal := send(ctx, q)
	if q.method == http.MethodGet { // the GET has overtaken the HEAD
		if refusal == nil && time.Since(begun) <= headerTimeout/headShare+headerTimeout/failoverShare {
			c.unsupported.add(q, headRequest, begun, ErrTimeout)
		}
		return a, refusal
	}
	if refusal == nil {
		refusal = check(a)
	}
	if refusal == nil {
		c.unsupported.works(q, headRequest)
		return a, nil
	}
	missing := q.final404 && errors.Is(refusal, oci.ErrNotFound) && (q.blob || !needsBody(refusal))
	limited := q.background && errors.Is(refusal, oci.ErrThrottled)
	if missing || limited || !plainGetMayHelp(ctx, refusal) {
		return a, refusal
	}
	*q = get
	getBegun := time.Now()
	a, err := c.send(ctx, q)
	slow := errors.Is(refusal, ErrTimeout) && time.Since(getBegun) > headerTimeout/failoverShare
	if err == nil && !slow { // a slow registry may answer the next HEAD
		c.unsupported.add(q, headRequest, begun, refusal)
	}
	return a, err
}
