package origin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

// A request for a range may wait because the registry is slow, or because the registry never
// responds to ranges. A plain GET in parallel shows which it is, before CRI-O cancels the pull
// after 10 s.
const (
	rangeWait     = 3 * time.Second  // the wait before the plain GET is sent
	longRangeWait = 30 * time.Second // the wait if ranges have worked lately; this blob may be stored elsewhere
	rangeGrace    = 3 * time.Second  // the further wait for the range after the plain GET has a response
)

var errRangeIgnored = fmt.Errorf("%w: only a request without a range is answered", ErrTimeout)

// isPatient reports whether q waits for longer than usual, as long as the registry answers at /v2/.
func (q *query) isPatient() bool { return q.patience > headerTimeout }

// awaitRange calls openBlob for a range. If q is patient and the registry responds only to a plain
// GET, awaitRange fails with errRangeIgnored.
func (c *Client) awaitRange(ctx context.Context, q *query, r BlobRequest) (*Body, error) {
	if !q.isPatient() {
		return c.openBlob(ctx, q, r)
	}
	own := *q                                      // the caller may change q afterwards
	ranged, giveUp := context.WithCancelCause(ctx) // the body needs it, so it ends with ctx
	testing, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		if c.ignoresRange(testing, &own, r) {
			giveUp(errRangeIgnored)
		}
	}()
	b, err := c.openBlob(ranged, q, r)
	if err != nil && errors.Is(context.Cause(ranged), errRangeIgnored) {
		return nil, q.fail(errRangeIgnored)
	}
	return b, err
}

// ignoresRange reports whether a plain GET gets a response while the request for the range still
// waits, and that request keeps waiting for rangeGrace. The caller ends ctx when the range has a
// response. ignoresRange sends no GET to a registry that limits downloads, because requests wait
// for their turn there.
func (c *Client) ignoresRange(ctx context.Context, q *query, r BlobRequest) bool {
	if !sleep.For(ctx, rangeWait) || c.unsupported.workedLately(q, rangeRequest) && !sleep.For(ctx, longRangeWait-rangeWait) {
		return false
	}
	return !c.limits.refusedLately(q.ep.name) && c.answersPlainGet(ctx, r) && sleep.For(ctx, rangeGrace)
}

// answersPlainGet waits for the first byte of the whole blob, and drops the answer.
func (c *Client) answersPlainGet(ctx context.Context, r BlobRequest) bool {
	q, err := c.blobQuery(http.MethodGet, r)
	if err != nil {
		return false
	}
	q.unread = true
	a, err := c.send(ctx, q)
	if err == nil {
		a.abandon()
	}
	return err == nil
}

// isSilence reports whether a request has timed out because the registry answers nothing.
func isSilence(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Status == 0 && errors.Is(err, ErrTimeout) && !errors.Is(err, errRangeIgnored)
}
