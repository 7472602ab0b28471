package origin

import (
	"context"
	"net/http"
	"slices"
	"time"
)

// A pull-through cache ignores ranges for a blob that it lacks, and sends all of it. That suits a
// caller that needs the rest anyway. For a sparse read, the registry is asked for the range.

const (
	// maxSparseWaste is the factor by which a mirror's whole blob may be larger than the range,
	// and still be accepted.
	maxSparseWaste = 4
	// sparseTimeout is how long the registry has to respond before the mirror gets its turn again.
	sparseTimeout = 2 * time.Second
	// minChunk is the length from which a range at byte 0 counts as the start of a download.
	minChunk = 1 << 20
	// maxSentWhole is the number of blobs in Client.sentWhole.
	maxSentWhole = 1024
)

// sendForBlob sends the GET of a blob as send does, and applies the rule of BlobRequest.Sparse.
func (c *Client) sendForBlob(ctx context.Context, q *query, r BlobRequest) (*answer, error) {
	failedAt, _ := c.failedSparse.Get(r.Registry)
	if !r.isLazyRead() || time.Since(failedAt) < downTime || !c.registryFollowsMirror(q) {
		return c.send(ctx, q)
	}
	key := q.url.String()
	sentAt, _ := c.sentWhole.Get(key)
	if time.Since(sentAt) >= downTime {
		a, err := c.send(ctx, q)
		if err != nil || !r.isWastedByMirror(a) {
			return a, err
		}
		a.abandon()
		c.sentWhole.Add(key, time.Now())
	}
	a, ok := c.rangeFromRegistry(ctx, q, r)
	if ok {
		return a, nil
	}
	return c.send(ctx, q)
}

func (r BlobRequest) isLazyRead() bool {
	beginsDownload := r.Offset == 0 && r.Length >= minChunk
	return r.Sparse && r.Length >= 0 && !beginsDownload
}

// registryFollowsMirror reports whether the registry itself is a source for q, but not the first.
func (c *Client) registryFollowsMirror(q *query) bool {
	return slices.IndexFunc(c.sourcesOf(q), func(s *source) bool { return s.mirror == nil }) > 0
}

// isWastedByMirror reports whether a mirror sends a whole blob that is much larger than the range.
func (r BlobRequest) isWastedByMirror(a *answer) bool {
	if a.mirror == nil || a.StatusCode != http.StatusOK {
		return false
	}
	return a.ContentLength < 0 || a.ContentLength/maxSparseWaste > r.Length
}

// rangeFromRegistry asks only the registry, and reports whether it sends the range in time.
func (c *Client) rangeFromRegistry(ctx context.Context, q *query, r BlobRequest) (*answer, bool) {
	own := *q
	own.final429 = true
	own.unread = true                   // a late response is of no use
	ctx = WhenUnreached(ctx, func() {}) // the mirror can still deliver

	ctx, cancel := context.WithCancel(ctx) // the body needs it, so it ends with the caller's
	timeout := time.AfterFunc(sparseTimeout, cancel)
	a, err := c.sendToAddresses(ctx, &own)
	inTime := timeout.Stop()
	if !inTime {
		c.failedSparse.Add(r.Registry, time.Now())
	}
	if err != nil {
		return nil, false
	}
	if inTime && a.hasRange() && r.checkMirrored(a) == nil {
		return a, true
	}
	a.abandon()
	return nil, false
}
