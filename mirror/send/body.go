package send

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/byterange"
)

// chunk is how many bytes a client has to accept before one write deadline.
const chunk = 1 << 20

var (
	errOverrun  = errors.New("more bytes than the size")
	errLateSize = errors.New("the size has changed since the header was sent")
)

// body writes an answer to the client. One goroutine uses it; another one may call startEarly.
type body struct {
	Answer
	w          http.ResponseWriter
	request    *http.Request
	control    *http.ResponseController
	wanted     string // the Range header; "" for all
	headerOnly bool   // the answer has no body

	mu      sync.Mutex // guards the next fields until the headers are sent
	started bool       // the headers are sent
	failed  bool       // the caller answers
	opened  bool       // Size comes from the open content itself, and is no longer a guess
	status  int
	parts   []byterange.Span
	frame   byterange.Multipart // empty unless there are several parts

	head []byte // the piece of the frame that goes out before the next byte
	left int64  // bytes of the present part that are still to be sent; negative if unknown
	// sentAll means that the last byte of the answer is written, and that the client was still
	// connected when that write began.
	sentAll bool
}

// start sends the headers, unless they are sent.
func (b *body) start() {
	if b.started {
		return
	}
	b.started = true
	if b.Begin != nil {
		b.Begin()
	}
	h, length := b.w.Header(), b.Size
	maps.Copy(h, b.Header)
	h.Set("Accept-Ranges", "none")
	if b.Tag != "" {
		h.Set("ETag", ETag(b.Tag))
		h.Set("Accept-Ranges", "bytes")
	}
	switch {
	case b.frame.Len > 0:
		b.status, length = http.StatusPartialContent, b.frame.Len
		h.Set("Content-Type", b.frame.ContentType)
	case len(b.parts) > 0 && b.parts[0].Partial:
		b.status, length = http.StatusPartialContent, b.parts[0].Len
		h.Set("Content-Range", b.parts[0].ContentRange(b.Size))
	}
	if length >= 0 {
		h.Set("Content-Length", strconv.FormatInt(length, 10))
	}
	b.w.WriteHeader(b.status)
}

// startEarly sends the headers before the first byte is there.
func (b *body) startEarly(expectedSize int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.started || b.failed {
		return
	}
	if !b.opened && b.choose(expectedSize) != nil {
		return // the range may not exist
	}
	b.start()
	b.extend()
	_ = b.control.Flush()
}

// resize corrects what the headers say if the content has another size than expected.
func (b *body) resize(size int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case !b.started:
		err := b.choose(size)
		b.opened = err == nil
		return err
	case b.Size < 0: // the header has named no size
		b.parts = []byterange.Span{{Len: size}}
	case size != b.Size:
		return errLateSize
	}
	return nil
}

// end returns err if the caller can still answer with it. Otherwise it cuts the connection.
func (b *body) end(err error) error {
	b.mu.Lock()
	b.failed = err != nil && !b.started
	b.mu.Unlock()
	switch {
	case err == nil:
		return nil
	case !b.failed:
		if b.Cut != nil {
			b.Cut(err)
		}
		panic(http.ErrAbortHandler)
	case errors.Is(err, byterange.ErrPastEnd):
		if b.Begin != nil {
			b.Begin()
		}
		b.w.Header().Set("Content-Range", byterange.Unsatisfied(b.Size))
	}
	return err
}

// extend gives the client time for the next chunk. Response writers without deadlines, in tests,
// return an error that does not matter.
func (b *body) extend() { _ = b.control.SetWriteDeadline(time.Now().Add(b.WriteTimeout)) }

// begin sends whatever has to precede the next byte: the headers, and the head of a part.
func (b *body) begin() error {
	b.mu.Lock()
	b.start()
	b.mu.Unlock()
	b.extend()
	if len(b.head) == 0 {
		return nil
	}
	_, err := b.w.Write(b.head)
	b.head = nil
	return clientError(err)
}

// Write implements [io.Writer].
func (b *body) Write(p []byte) (done int, err error) {
	if b.left >= 0 && int64(len(p)) > b.left {
		return 0, errOverrun
	}
	for done < len(p) && err == nil {
		var n int
		n, err = b.writeChunk(p[done:min(len(p), done+chunk)])
		done += n
	}
	return done, err
}

// writeChunk sends at most chunk bytes.
func (b *body) writeChunk(p []byte) (int, error) {
	if err := b.begin(); err != nil {
		return 0, err
	}
	present := b.request.Context().Err() == nil
	n, err := b.w.Write(p)
	b.left -= int64(n)
	b.sentAll = present && err == nil && b.left == 0 && len(b.frame.Tail) == 0
	if b.Sent != nil {
		b.Sent(int64(n))
	}
	return n, clientError(err)
}

func clientError(err error) error {
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrClient, err)
	}
	return err
}
