// Package send answers the requests of clients for a blob or a file: all of it, or parts.
//
// The caller fills in an [Answer] and calls [Answer.Send]. Status and headers go out with the first
// byte, or after Answer.HeaderTimeout. Until then a failure is returned, and the caller can still
// answer in another way. A later one cuts the connection: a body never ends cleanly short of its
// Content-Length. A client that leaves after its last byte has got a complete answer.
//
// Content is sent in chunks with a write deadline each: a client has to make progress, not to be fast.
//
// Conditions and ranges follow RFC 9110, sections 13 and 14.
package send

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/byterange"
)

// Content is an open blob or file, complete or still arriving. One goroutine uses it.
type Content interface {
	// Size returns the size in bytes; -1 if it is unknown until the content ends.
	Size() int64
	// WriteRange writes n bytes to w, starting at off; a negative n means to the end. It passes
	// verified bytes on as they arrive. It returns nil only after all bytes, and stops waiting for
	// them when ctx ends.
	WriteRange(ctx context.Context, w io.Writer, off, n int64) error
	// Close says that the caller no longer needs the content.
	Close() error
}

// Answer says what a client gets, and how.
type Answer struct {
	Tag    string      // strong ETag without quotes; without one there are no ranges
	Size   int64       // of the whole in bytes, as far as that is known before Open; else -1
	Header http.Header // that describes the content, and goes out only with it

	// Open returns the content once bytes can be expected. The client wants n bytes of it first,
	// starting at off. A negative n means to the end.
	Open func(off, n int64) (Content, error)

	Parts         bool          // answer several ranges with these, not with the whole
	WriteTimeout  time.Duration // for the client to accept 1 MiB
	HeaderTimeout time.Duration // for the first byte of a known size; then the header goes out alone. 0: never

	// Each of these may be nil.
	Begin func()            // called before the headers are written; may be called again
	Sent  func(bytes int64) // called after each write to the client
	Cut   func(err error)   // called before the connection is cut because of err
}

// ErrClient is the kind of errors in writing to the client.
var ErrClient = errors.New("the client does not take the bytes")

// ErrResized is returned by Content.WriteRange, before the first byte, if Size has changed.
var ErrResized = errors.New("the content has another size")

// Send answers a GET or HEAD. If it returns an error, nothing was sent, and the caller has to
// answer. It returns byterange.ErrPastEnd for a range that does not exist.
func (a Answer) Send(w http.ResponseWriter, r *http.Request) error {
	resp := a.Prepare(w, r)
	if a.HeaderTimeout > 0 && a.Size >= 0 {
		resp.SendHeaderAfter(a.HeaderTimeout, a.Size)
	}
	if !resp.HasBody() {
		return resp.End(nil)
	}
	off, n, err := resp.body.firstPart()
	if err != nil {
		return resp.End(err)
	}
	c, err := a.Open(off, n)
	if err != nil {
		return resp.End(err)
	}
	return resp.End(resp.Send(c))
}

// Response is an answer whose content may have to be opened more than once. If it has a body, the
// caller calls Send until a byte is sent, and then End.
type Response struct {
	body  *body
	early *time.Timer // nil without SendHeaderAfter
}

// Prepare returns the response to a GET or HEAD. It does not use Open and HeaderTimeout.
func (a Answer) Prepare(w http.ResponseWriter, r *http.Request) *Response {
	b := &body{Answer: a, w: w, request: r, control: http.NewResponseController(w), status: http.StatusOK}
	switch {
	case Names(r.Header.Values("If-None-Match"), a.Tag):
		b.status, b.Size, b.headerOnly = http.StatusNotModified, -1, true
	case r.Method == http.MethodHead:
		b.headerOnly = true
	case a.Tag != "":
		b.wanted = byterange.Header(r.Header, ETag(a.Tag))
	}
	return &Response{body: b}
}

// SendHeaderAfter makes the header go out alone if the first byte takes longer than wait. size is
// the expected size of the whole content. If size is -1, such a header has no Content-Length, and
// the client gets the whole content.
func (r *Response) SendHeaderAfter(wait time.Duration, size int64) {
	if !r.body.headerOnly {
		r.early = time.AfterFunc(wait, func() { r.body.startEarly(size) })
	}
}

// HasBody reports whether the client gets any content.
func (r *Response) HasBody() bool { return !r.body.headerOnly }

// Send writes the parts of c that the client wants, and closes c.
func (r *Response) Send(c Content) error {
	defer c.Close()
	for {
		err := r.body.sendParts(r.body.request.Context(), c)
		if !errors.Is(err, ErrResized) {
			return err
		}
	}
}

// End takes the last result of Send. It returns that error if the caller can still answer with it.
// Otherwise it cuts the connection.
func (r *Response) End(err error) error {
	if r.early != nil {
		r.early.Stop()
	}
	if r.body.headerOnly {
		r.body.start()
	}
	return r.body.end(err)
}

func (b *body) sendParts(ctx context.Context, c Content) error {
	if err := b.resize(c.Size()); err != nil {
		return err
	}
	for i, p := range b.parts {
		b.left = p.Len
		if len(b.frame.Heads) > 0 {
			b.head = b.frame.Heads[i]
		}
		if err := c.WriteRange(ctx, b, p.Off, p.Len); err != nil && !b.leftWithAll() {
			return err
		}
		if b.left > 0 {
			return fmt.Errorf("%w: %d bytes are missing", io.ErrUnexpectedEOF, b.left)
		}
	}
	b.head = b.frame.Tail
	return b.begin() // an empty file has sent nothing yet
}

// firstPart returns the arguments for Answer.Open.
func (b *body) firstPart() (off, n int64, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.started {
		err = b.choose(b.Size)
	}
	if err != nil || !b.parts[0].Partial {
		return 0, -1, err
	}
	return b.parts[0].Off, b.parts[0].Len, nil
}

// leftWithAll reports whether the client has left after the last byte of the answer. Many close
// the connection at once, and the content then fails only because its context has ended.
func (b *body) leftWithAll() bool { return b.sentAll && b.request.Context().Err() != nil }

// choose finds out which parts of size bytes the client gets.
func (b *body) choose(size int64) (err error) {
	b.Size, b.frame = size, byterange.Multipart{}
	b.parts, err = byterange.ParseAll(b.wanted, size)
	switch {
	case err != nil:
		return err
	case len(b.parts) > 1 && b.Parts:
		b.frame = byterange.NewMultipart(b.parts, size, b.Header.Get("Content-Type"))
	case len(b.parts) != 1:
		b.parts = []byterange.Span{{Len: size}}
	}
	return nil
}

// ETag returns the header for a tag.
func ETag(tag string) string { return `"` + tag + `"` }

// Names reports whether the values of If-Match or If-None-Match name a tag. It compares weakly,
// and accepts tags without quotes, which some registry clients send. An empty tag matches only
// "*".
func Names(values []string, tag string) bool {
	for _, line := range values {
		for item := range strings.SplitSeq(line, ",") {
			item = strings.TrimPrefix(strings.TrimSpace(item), "W/")
			if item == "*" || tag != "" && strings.Trim(item, `"`) == tag {
				return true
			}
		}
	}
	return false
}
