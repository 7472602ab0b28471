package origin

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"
)

// stream is the body of an answer. It limits the wait for each byte, and its errors name the
// request. One goroutine may read it, and any other may close it.
type stream struct {
	ctxErr   func() error // Err of the caller's context
	q        *query
	a        *answer
	idle     time.Duration
	stalled  func()      // records that a Read timed out
	timer    *time.Timer // runs during a Read
	timedOut atomic.Bool
	closed   atomic.Bool
	n        int64 // bytes read
	err      error // returned by all further Reads
}

func (c *Client) newStream(ctx context.Context, q *query, a *answer) *stream {
	begun := time.Now()
	s := &stream{ctxErr: ctx.Err, q: q, a: a, idle: c.stalls.patience(q.ep.name, idleTimeout)}
	s.stalled = func() { c.stalls.add(q.ep.name, begun, s.idle) }
	s.timer = time.AfterFunc(time.Hour, func() {
		s.timedOut.Store(true)
		a.cancel(ErrTimeout)
	})
	s.timer.Stop()
	return s
}

// Read implements io.Reader. All errors but io.EOF are *Error.
func (s *stream) Read(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	s.timer.Reset(s.idle)
	n, err := s.a.Body.Read(p)
	s.timer.Stop()
	s.n += int64(n)
	if err != nil {
		s.err = s.explain(err)
	}
	return n, s.err
}

// explain returns the error of a failed Read, with the reason if the request was cancelled or
// timed out.
func (s *stream) explain(err error) error {
	switch {
	case err == io.EOF:
		return io.EOF
	case s.closed.Load():
		return s.fail(ErrClosed, false)
	case s.timedOut.Load():
		s.stalled()
		return s.fail(fmt.Errorf("after %d bytes: %w", s.n, ErrTimeout), true)
	case s.ctxErr() != nil:
		s.err = networkError(s.ctxErr(), s.q, nil, err)
		return s.err
	}
	return s.fail(fmt.Errorf("after %d bytes: %w: %w", s.n, ErrUnreachable, clipped{err}), true)
}

// fail makes this and all further Reads return cause.
func (s *stream) fail(cause error, temporary bool) error {
	if temporary && s.a.dropLink != nil {
		s.a.dropLink() // the registry may know a better storage
	}
	s.err = &Error{Registry: s.q.ep.name, Op: s.q.op(), Err: cause, Temporary: temporary}
	if s.a.mirror != nil && !s.closed.Load() {
		s.a.mirror.fail(s.q, s.err)
	}
	return s.err
}

// Close ends the request. If the body was read to its end, the connection can be reused.
func (s *stream) Close() error {
	if s.closed.Swap(true) {
		return nil
	}
	if reading := s.timer.Stop(); reading {
		s.a.abandon() // or else the transport would try to drain the body while Read holds it
		return nil
	}
	_ = s.a.Body.Close() // before cancel, which would close a reusable connection
	s.a.cancel(nil)
	return nil
}
