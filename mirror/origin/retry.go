package origin

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

// sendWithRetries sends q to one address of its registry until the response is 2xx or 304, or the
// failure is final. Its error is an *Error. The last attempt starts at most headerTimeout after
// the first. So all attempts take less than twice that, unless q has a longer timeout.
func (c *Client) sendWithRetries(ctx context.Context, q *query) (*answer, error) {
	start := time.Now()
	for attempt := 1; ; attempt++ {
		a, err := c.attemptWithinLimits(ctx, q)
		if err == nil {
			return a, nil
		}
		wait, ok := c.retryDelay(q, err, attempt)
		if !ok || time.Since(start)+wait > headerTimeout {
			return nil, err
		}
		log.Debugw("retrying registry request", "origin", q.ep.name, "dur", wait, "err", err)
		if !sleep.For(ctx, wait) {
			return nil, err
		}
	}
}

// retryDelay returns how long to wait before the next attempt, and false if there is to be none.
func (c *Client) retryDelay(q *query, err error, attempt int) (time.Duration, bool) {
	var e *Error
	if !errors.As(err, &e) || !e.retry || q.moreAddresses || !q.replayable() || attempt >= cmp.Or(c.cfg.attempts, maxAttempts) {
		return 0, false
	}
	if q.final429 && e.Status == http.StatusTooManyRequests {
		return 0, false
	}
	after := e.RetryAfter
	if attempt == 1 && e.Status == http.StatusTooManyRequests && c.limits.active(q) == nil {
		after = 0 // a single 429 proves no limit, whatever time it names
	}
	if after > maxRetryAfter || q.getFollows && after > time.Second {
		return 0, false
	}
	wait := backoff
	for range attempt - 1 {
		wait *= 3
	}
	return max(wait/2+rand.N(wait), after), true
}
