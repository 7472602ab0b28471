package origin

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path"
	"regexp"
	"strings"
	"time"
)

// pushPause is how long a push may make no progress. The registry may read nothing because its
// storage is busy, or may copy a whole layer before it responds. Clients themselves wait without a
// limit, until their user cancels the push.
const pushPause = time.Hour

// locationPath is the grammar of upload paths that a registry returns in Location.
var locationPath = regexp.MustCompile(`^(/[A-Za-z0-9._~:+=@-]+)+/?$`)

// Push sends a part of a push, or a deletion, to the registry's first own address. It does not
// retry or follow redirects. r.Path may also be an absolute path: the Location of an earlier
// answer. Push returns answers below 400 as they are, and all others as an *Error. Their bodies
// are like those of Do.
//
// If the registry asks for a token, Push gets one and repeats the request only if the body is
// empty or in memory, like a bytes.Reader. Requests with other bodies use the token that an
// earlier request got.
//
// The request fails if nothing of its body is read for pushPause, or if the answer takes as long.
func (c *Client) Push(ctx context.Context, r Request) (*http.Response, error) {
	q, err := c.pushQuery(r)
	if err != nil {
		return nil, err
	}
	inner, cancel := context.WithCancelCause(ctx)
	pause := time.AfterFunc(pushPause, func() { cancel(ErrTimeout) })
	if q.body != nil {
		q.body = pushBody{r.Body, pause}
	}
	if m, ok := r.Body.(inMemory); ok {
		size := m.Size()
		q.newBody = func() io.Reader { return pushBody{sized{io.NewSectionReader(m, 0, size), size}, pause} }
		q.body = q.newBody()
	}
	a, err := c.sendToHop(inner, q, hop{url: q.url, cred: q.cred, allowed: q.ep.ownKinds()})
	pause.Stop()
	if err == nil && a.StatusCode >= http.StatusBadRequest {
		err = answerError(q, a)
	}
	if err == nil && inner.Err() != nil {
		a.Body.Close()
		err = causeOf(inner)
	}
	if err != nil {
		err = networkError(ctx.Err(), q, causeOf(inner), err)
		cancel(nil)
		return nil, err
	}
	a.cancel = cancel
	q.ep.relocate(a.Response)
	resp := *a.Response
	resp.Body = c.newStream(ctx, q, a)
	resp.Request = nil // it contains credentials
	return &resp, nil
}

// pushQuery returns the query for a push.
func (c *Client) pushQuery(r Request) (*query, error) {
	at := r.Path
	if strings.HasPrefix(at, "/") {
		r.Path = "blobs/uploads/"
		if len(at) > maxPath || !locationPath.MatchString(at) || path.Clean(at) != strings.TrimSuffix(at, "/") {
			return nil, badReference(r.Method, r.Ref, fmt.Errorf("%w: path", ErrReference))
		}
	}
	q, err := c.requestQuery(r)
	if err != nil {
		return nil, err
	}
	if at != r.Path {
		q.url.Path = q.ep.realPath(at)
	}
	q.push = true
	return q, nil
}

// pushBody is the body of a push. Each Read restarts the time-out of the push.
type pushBody struct {
	io.Reader
	pause *time.Timer
}

// Read implements io.Reader.
func (b pushBody) Read(p []byte) (int, error) {
	b.pause.Reset(pushPause)
	return b.Reader.Read(p)
}

// inMemory is a body that can be sent more than once, like a bytes.Reader or strings.Reader.
type inMemory interface {
	io.ReaderAt
	Size() int64
}

// sized is a reader of known length.
type sized struct {
	io.Reader
	size int64
}

// Len returns the length, for the Content-Length header.
func (s sized) Len() int { return int(s.size) }

// Len returns the length of the body, -1 if it is unknown.
func (b pushBody) Len() int {
	if sized, ok := b.Reader.(interface{ Len() int }); ok {
		return sized.Len()
	}
	return -1
}
