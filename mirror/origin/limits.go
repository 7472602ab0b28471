package origin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/meshd-project/meshd/internal/lrucache"
)

const (
	maxLimits = 4096            // the most limits that are remembered
	maxLimit  = 5 * time.Minute // the longest time for which a limit applies

	// ShortLimit is the longest Retry-After of a 429 for which a client waits or fails, as it would
	// without meshd. After a longer one, the registry counts as down.
	ShortLimit = time.Minute

	maxLimitBody = 4 << 10 // longer bodies of a 429 are not kept

	// minPlaceWait is how long a download waits for a place at a registry that is known to be
	// busy. The time doubles with each refusal. If Retry-After is longer, the download waits for
	// that.
	minPlaceWait = time.Second
)

// limitKey identifies the requests that count towards the same limit: those with the same credentials
// for the same kind of thing in one repository. Other repositories may have limits of their own. Docker
// Hub limits GETs of manifests, but neither HEADs nor requests for blobs.
type limitKey struct {
	host, repository, method, kind string
	cred                           [32]byte
}

func limitKeyOf(q *query) limitKey {
	key := limitKey{host: q.url.Host, repository: q.repository, method: q.method, cred: q.cred.id}
	if q.tokenRequest {
		key.repository = q.url.RawQuery // has the scope
		return key
	}
	rest := strings.TrimPrefix(q.url.Path, q.ep.base.Path+"/"+q.repository+"/")
	key.kind, _, _ = strings.Cut(rest, "/")
	return key
}

// limits remembers the 429s of registries, so that clients that retry at once do not load a
// registry that would refuse them anyway. A single 429 proves no limit: busy registries send one
// now and then, or refuse some of many parallel requests, and the next request succeeds. If the
// next request is refused too, later requests get the same 429 without being sent, for as long as
// Retry-After says. It is safe for concurrent use.
type limits struct {
	known     *lru.Cache[limitKey, limit]
	refusedAt *lru.Cache[string, time.Time] // the last refused download, by the name of the registry
	last      *lru.Cache[string, time.Time] // the last 429 with Retry-After, by the name of the registry
	downloads downloads
}

func newLimits() *limits {
	return &limits{
		known: lrucache.New[limitKey, limit](maxLimits), refusedAt: lrucache.New[string, time.Time](maxLimits),
		last: lrucache.New[string, time.Time](maxLimits), downloads: downloads{queues: make(map[limitKey]*downloadQueue)},
	}
}

type limit struct {
	answer    Error // the last 429
	at, until time.Time
	confirmed bool // a request that was sent after the first 429 has got one too
}

// active returns the 429 of a limit that still applies to q, or nil if q may be sent. A short limit has
// the remaining time as its RetryAfter. A long one keeps its own, so that it never looks short.
func (l *limits) active(q *query) *Error {
	known, _ := l.known.Get(limitKeyOf(q))
	left := time.Until(known.until)
	if !known.confirmed || left <= 0 {
		return nil
	}
	e := known.answer
	e.Op = q.op()
	if e.RetryAfter <= ShortLimit {
		e.RetryAfter = left
	}
	return &e
}

// Waiting returns a 429 if requests to a registry may be waiting for the end of a Retry-After, else
// nil. Such a registry only seems to be silent.
func (c *Client) Waiting(registry string) error {
	if at, ok := c.limits.last.Get(registry); ok && time.Since(at) <= maxRetryAfter {
		return &Error{Op: "ask " + registry, Status: http.StatusTooManyRequests}
	}
	return nil
}

// note records how the registry has answered q, which was sent at the time begun. It ignores answers of
// hosts that the registry redirects to, and a 429 that names no time.
func (l *limits) note(q *query, begun time.Time, err error) {
	key := limitKeyOf(q)
	var e *Error
	switch {
	case err == nil:
		l.known.Remove(key)
		return
	case !errors.As(err, &e) || e.Status != http.StatusTooManyRequests || e.redirected || e.RetryAfter == 0:
		return
	}
	answer := *e
	if len(answer.Body) > maxLimitBody {
		answer.Body = nil
	}
	now := time.Now()
	l.last.Add(q.ep.name, now)
	before, again := l.known.Get(key)
	if again && begun.Before(before.at.Add(backoff/2)) { // refused together with others
		return
	}
	l.known.Add(key, limit{answer: answer, at: now, until: now.Add(min(e.RetryAfter, maxLimit)), confirmed: again})
}

// isBusy reports whether a response may mean that the registry takes no more requests at a time.
// nginx says so with 503. Another 5xx counts only if it has a Retry-After.
func isBusy(e *Error) bool {
	if e.Status == http.StatusTooManyRequests || e.Status == http.StatusServiceUnavailable {
		return true
	}
	return e.Status >= http.StatusInternalServerError && e.RetryAfter > 0
}

// refusedLately reports whether a registry was too busy for a download within maxLimit.
func (l *limits) refusedLately(registry string) bool {
	at, ok := l.refusedAt.Get(registry)
	return ok && time.Since(at) < maxLimit
}

// LimitsBlobs reports whether a registry was lately too busy to send a blob. Callers then
// leave out the requests that they can do without.
func (c *Client) LimitsBlobs(registry string) bool {
	name, err := canonicalRegistry(registry)
	return err == nil && c.limits.refusedLately(name)
}

// attemptWithinLimits sends q. If a limit applies to q, it returns the registry's 429 instead.
// sendWithRetries waits for the end of the limit if that is near.
func (c *Client) attemptWithinLimits(ctx context.Context, q *query) (*answer, error) {
	if e := c.limits.active(q); e != nil {
		return nil, e
	}
	attempt := c.attempt
	if q.blob && q.method == http.MethodGet {
		attempt = c.download
	}
	begun := time.Now()
	a, err := attempt(ctx, q)
	c.limits.note(q, begun, err)
	return a, err
}

// download sends the GET of a blob. A registry that refuses it while it sends this node other blobs
// of the repository probably limits parallel requests. So download repeats the GET as soon as one
// of the others has ended, without waiting for Retry-After. Later GETs line up behind it.
func (c *Client) download(ctx context.Context, q *query) (*answer, error) {
	key, giveUp := limitKeyOf(q), time.Now().Add(cmp.Or(min(q.patience, headerTimeout), maxLimit))
	if c.limits.downloads.isFull(key) {
		c.limits.downloads.awaitPlace(ctx, key, minPlaceWait)
	}
	for pause := minPlaceWait; ; pause = min(2*pause, maxLimit) {
		end := c.limits.downloads.begin(key)
		a, err := c.attempt(ctx, q)
		if err == nil {
			cancel := a.cancel
			a.cancel = func(cause error) {
				cancel(cause)
				end(false)
			}
			return a, nil
		}
		var e *Error
		refused := errors.As(err, &e) && isBusy(e)
		if end(refused); !refused {
			return nil, err
		}
		wait := backoff // a single refusal proves no limit, whatever time it names
		if c.limits.refusedLately(q.ep.name) {
			wait = max(e.RetryAfter, pause)
		}
		c.limits.refusedAt.Add(q.ep.name, time.Now())
		if q.moreAddresses || !c.limits.downloads.awaitPlace(ctx, key, min(wait, time.Until(giveUp))) {
			return nil, err
		}
		if !time.Now().Before(giveUp) {
			e.RetryAfter = 0 // other requests need not wait that long: they may find a place
			return nil, err
		}
	}
}
