package origin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/oci"
)

// partsRequest is a request for several ranges. Many storages answer it with the whole blob.
const partsRequest requestKind = "several ranges"

// maxParts is how many ranges one request names. Apache takes no more, and nginx takes no header
// of more than 8 KiB.
const maxParts = 200

// ErrNoParts means that a registry does not send several ranges in one answer as they were asked for.
var ErrNoParts = errors.New("origin does not send several ranges at once")

// SendsParts reports whether Parts is worth a try in a repository.
func (c *Client) SendsParts(ref oci.Ref) bool {
	q, err := c.query(http.MethodGet, ref, "", "")
	return err == nil && !c.unsupported.has(q, partsRequest) && !c.unsupported.has(q, rangeRequest)
}

// Parts reads ranges of a blob of size bytes in few requests. The ranges take the place of r.Offset
// and r.Length. The reader returns their bytes one after the other, not verified. The goroutine that
// reads it has to close it; others end ctx to stop it.
func (c *Client) Parts(ctx context.Context, r BlobRequest, size int64, spans []byterange.Span) (io.ReadCloser, error) {
	p := &parts{c: c, ctx: ctx, request: r, size: size}
	for _, s := range spans { // some servers join adjacent ranges, so none are asked for
		if n := len(p.spans); n > 0 && p.spans[n-1].Off+p.spans[n-1].Len == s.Off {
			p.spans[n-1].Len += s.Len
		} else {
			p.spans = append(p.spans, s)
		}
	}
	if err := p.next(); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

// parts is the reader that Client.Parts returns.
type parts struct {
	c       *Client
	ctx     context.Context
	request BlobRequest
	size    int64
	spans   []byterange.Span // the ranges that have not begun yet

	body  *stream           // the body of the current response
	multi *multipart.Reader // reads body; nil if that has one range only
	due   int               // how many of spans are still to come in the current response
	part  io.Reader         // the present range
	left  int64             // its bytes that are still to come
}

// Read implements io.Reader.
func (p *parts) Read(b []byte) (int, error) {
	if p.left == 0 {
		if err := p.next(); err != nil {
			return 0, err
		}
	}
	n, err := p.part.Read(b[:min(int64(len(b)), p.left)])
	switch p.left -= int64(n); {
	case p.left == 0:
		return n, nil
	case err == io.EOF:
		return n, p.body.fail(fmt.Errorf("%w: %d bytes missing: %w", ErrUnreachable, p.left, io.ErrUnexpectedEOF), true)
	}
	return n, err
}

// next begins the next range, and requests it first if need be.
func (p *parts) next() error {
	if len(p.spans) == 0 {
		return io.EOF
	}
	if p.due == 0 {
		if err := p.ask(p.spans[:min(len(p.spans), maxParts)]); err != nil {
			return err
		}
	}
	header, part, err := p.nextInAnswer()
	if err != nil {
		return err
	}
	want := p.spans[0]
	got, err := byterange.ParseContent(header)
	switch {
	case err == nil && got.Size >= 0 && got.Size != p.size:
		return p.body.fail(fmt.Errorf("%w: a blob of %d bytes, not %d", ErrInvalid, got.Size, p.size), false)
	case err != nil || got.First != want.Off || got.Len() != want.Len:
		return p.unsupported(p.body.q)
	}
	p.spans, p.due, p.part, p.left = p.spans[1:], p.due-1, part, want.Len
	return nil
}

// nextInAnswer returns the next range that the present answer has.
func (p *parts) nextInAnswer() (http.Header, io.Reader, error) {
	switch {
	case p.multi == nil && p.part == nil:
		return p.body.a.Header, p.body, nil
	case p.multi == nil:
		return nil, nil, p.unsupported(p.body.q)
	}
	part, err := p.multi.NextRawPart()
	var broken *Error
	switch {
	case errors.As(err, &broken):
		return nil, nil, broken
	case err != nil:
		return nil, nil, p.unsupported(p.body.q)
	}
	return http.Header(part.Header), part, nil
}

// ask requests ranges in one GET.
func (p *parts) ask(spans []byterange.Span) error {
	_ = p.Close()
	q, err := p.c.blobQuery(http.MethodGet, p.request)
	if err != nil {
		return err
	}
	list := make([]string, len(spans))
	for i, s := range spans {
		list[i] = fmt.Sprintf("%d-%d", s.Off, s.Off+s.Len-1)
	}
	q.header.Set("Range", "bytes="+strings.Join(list, ","))
	q.unread = true // nobody asks for the same ranges again
	a, err := p.c.send(p.ctx, q)
	switch {
	case refusesParts(err):
		return p.unsupported(q)
	case err != nil:
		return err
	case a.StatusCode != http.StatusPartialContent:
		a.abandon()
		return p.unsupported(q)
	}
	p.c.sent.note(q, p.request.Digest, a)
	p.body, p.multi, p.part, p.due = p.c.newStream(p.ctx, q, a), nil, nil, len(spans)
	if kind, params, _ := mime.ParseMediaType(a.Header.Get("Content-Type")); kind == "multipart/byteranges" {
		p.multi = multipart.NewReader(p.body, params["boundary"])
	}
	return nil
}

// refusesParts reports whether err is an answer that objects to the Range header.
func refusesParts(err error) bool {
	var e *Error
	return errors.As(err, &e) && slices.Contains([]int{
		http.StatusBadRequest, http.StatusMethodNotAllowed, http.StatusRequestedRangeNotSatisfiable,
		http.StatusRequestHeaderFieldsTooLarge, http.StatusNotImplemented,
	}, e.Status)
}

// unsupported records that the repository has not answered q as it should, and returns the error.
func (p *parts) unsupported(q *query) error {
	p.c.unsupported.pause(q, partsRequest)
	return q.fail(ErrNoParts)
}

// Close implements io.Closer.
func (p *parts) Close() error {
	if p.body == nil {
		return nil
	}
	if p.due == 0 && p.left == 0 {
		p.body.a.drain() // the last boundary
	} else {
		p.body.a.abandon()
	}
	return p.body.Close()
}
