package origin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"
)

const (
	// maxCheckedManifest is the size up to which a manifest from a mirror is verified. Callers take no
	// larger ones.
	maxCheckedManifest = 4 << 20
	// minProgress is how many bytes of a body a mirror has to send within sourceHeadStart.
	minProgress = 64 << 10
)

// checkMirrored returns an error, and closes the body, if a mirror's response cannot be what q asks
// for. A manifest is read and verified here, while another source can still take over.
func checkMirrored(q *query, a *answer) (err error) {
	reference, manifest := q.manifestReference()
	switch {
	case a.StatusCode == http.StatusNotModified:
	case q.checkBlob != nil:
		err = q.checkBlob(a)
	case (manifest || q.blob || q.asksForReferrers()) && a.isHTML():
		err = fmt.Errorf("%w: a web page", ErrInvalid)
	case manifest:
		err = checkManifest(q, a, reference)
	case q.asksForReferrers():
		err = checkManifest(q, a, "") // the list is an index
	}
	if err == nil {
		return nil
	}
	a.abandon()
	return q.fail(err)
}

// checkManifest compares a manifest with the digest that was asked for, or that the mirror states.
func checkManifest(q *query, a *answer, reference string) error {
	want, _ := digest.Parse(reference)
	stated, _ := digest.Parse(a.Header.Get("Docker-Content-Digest"))
	if want.Validate() != nil {
		want = stated
	}
	if q.method == http.MethodHead {
		if stated.Validate() == nil && stated.Algorithm() == want.Algorithm() && stated != want {
			return fmt.Errorf("%w: manifest digest mismatch", ErrInvalid)
		}
		return nil
	}
	data, err := a.peek(maxCheckedManifest + 1)
	var signed struct{ SchemaVersion int } // the digest of schema 1 is not that of its bytes
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrUnreachable, clipped{err})
	case len(data) > maxCheckedManifest:
	case want.Validate() == nil && want.Algorithm().FromBytes(data) == want && want.String() == reference:
	case json.Unmarshal(data, &signed) != nil:
		return fmt.Errorf("%w: the manifest is not JSON", ErrInvalid)
	case want.Validate() == nil && want.Algorithm().FromBytes(data) != want && signed.SchemaVersion != 1:
		return fmt.Errorf("%w: manifest digest mismatch", ErrInvalid)
	}
	return nil
}

// peek returns up to n bytes of the body, which still has them afterwards. It waits for idleTimeout
// in all.
func (a *answer) peek(n int64) ([]byte, error) {
	cancel := a.cancel
	defer time.AfterFunc(idleTimeout, func() { cancel(ErrTimeout) }).Stop()
	data, err := io.ReadAll(io.LimitReader(a.Body, n))
	a.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(data), a.Body), a.Body}
	return data, err
}

// errDrips is the error of a body that a mirror sends too slowly.
var errDrips = fmt.Errorf("%w: the mirror is too slow", ErrTimeout)

// watchBody aborts a mirror's response that stalls or is very slow, provided that another source
// has the content. The caller's next request goes to that source.
func (c *Client) watchBody(ctx context.Context, q *query, a *answer) {
	head := *q
	head.method, head.header, head.checkBlob = http.MethodHead, q.header.Clone(), nil
	head.header.Del("Range")
	m, cancel := a.mirror, a.cancel
	body := &watchedBody{ReadCloser: a.Body, timer: time.AfterFunc(time.Hour, sync.OnceFunc(func() {
		if c.othersHave(ctx, &head, m) {
			m.fail(&head, head.fail(errDrips))
			cancel(errDrips)
		}
	}))}
	body.timer.Stop()
	a.Body = body
}

// othersHave reports whether a HEAD succeeds at the registry, or at a mirror other than m that is
// not failing.
func (c *Client) othersHave(ctx context.Context, head *query, m *mirror) bool {
	ctx, cancel := context.WithTimeout(ctx, headerTimeout)
	defer cancel()
	others := slices.DeleteFunc(c.sourcesOf(head), func(s *source) bool { return s.mirror == m || s.behind })
	if !slices.ContainsFunc(others, (*source).isRegistry) {
		return false
	}
	_, a, err := c.race(WhenUnreached(ctx, func() {}), head, others)
	if err == nil {
		a.abandon()
	}
	return err == nil
}

// watchedBody fires a timer if Reads have waited for sourceHeadStart and got less than minProgress.
// The time between Reads does not count, so a slow reader is not the mirror's fault.
type watchedBody struct {
	io.ReadCloser
	timer  *time.Timer
	got    int
	waited time.Duration
}

// Read implements io.Reader.
func (b *watchedBody) Read(p []byte) (int, error) {
	began := time.Now()
	b.timer.Reset(sourceHeadStart - b.waited)
	n, err := b.ReadCloser.Read(p)
	b.timer.Stop()
	b.got, b.waited = b.got+n, b.waited+time.Since(began)
	if b.got >= minProgress || b.waited >= sourceHeadStart {
		b.got, b.waited = 0, 0
	}
	return n, err
}
