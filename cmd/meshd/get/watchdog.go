package get

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	pingEvery      = 2 * time.Second // while no byte arrives
	pingTimeout    = 5 * time.Second
	recheckTimeout = 200 * time.Millisecond // for a node that was found hanging
)

var (
	errNodeHangs = errors.New("node stopped responding")
	errAwaitNode = errors.New("waiting for the node, which stopped responding: no other source has worked")
)

// A Ping sends the node a request to which it responds at once.
type Ping func(context.Context) error

// PingMirror returns a Ping for the node's mirror address. The HTTP server responds to "OPTIONS *"
// itself, so the request reaches no registry.
func PingMirror(addr string) Ping {
	transport := &http.Transport{DisableKeepAlives: true}
	return func(ctx context.Context) error {
		req := &http.Request{Method: http.MethodOptions, URL: &url.URL{Scheme: "http", Host: addr, Opaque: "*"}, Header: http.Header{}}
		resp, err := transport.RoundTrip(req.WithContext(ctx))
		if err != nil {
			return err
		}
		return resp.Body.Close()
	}
}

// watchdog ends requests to a node that hangs. Silence alone proves nothing, because the node may
// be waiting for a slow server. A node hangs if a ping times out too.
type watchdog struct {
	ping     Ping
	received atomic.Bool               // bytes have arrived since the last check
	paused   atomic.Bool               // the current response must not be ended
	hungAt   atomic.Pointer[time.Time] // when the last ping timed out; nil if it did not
}

// guard returns a context that ends with the cause errNodeHangs if the node hangs. The caller calls
// stop when its requests are over.
func (w *watchdog) guard(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	if at := w.hungAt.Load(); at != nil && (time.Since(*at) < pingEvery || w.hangs(ctx, recheckTimeout)) {
		cancel(errNodeHangs)
	}
	go func() {
		for sleep.For(ctx, pingEvery) {
			if !w.received.Swap(false) && w.hangs(ctx, pingTimeout) && !w.paused.Load() {
				cancel(errNodeHangs)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// hangs pings the node. A refused connection does not count: a node that shuts down still finishes
// its responses.
func (w *watchdog) hangs(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if w.ping(ctx) == nil || !errors.Is(ctx.Err(), context.DeadlineExceeded) || w.received.Load() {
		w.hungAt.Store(nil)
		return false
	}
	now := time.Now()
	w.hungAt.Store(&now)
	return true
}

// needsNode reports whether the node might succeed where another source has failed with err, as it
// does on a host without egress.
func needsNode(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Code == 1
}

// awaitNode converts the error of a source that was used in place of a hanging node. If the
// download needs the node, the result makes a Job try again for as long as the node hangs.
func awaitNode(err error) error {
	var e *Error
	if !needsNode(err) || !errors.As(err, &e) {
		return err
	}
	return &Error{Code: 1, Err: fmt.Errorf("%w: %w", errAwaitNode, err), retryAfter: max(e.retryAfter, pingEvery)}
}

// Watch returns a Source that reads from node, and is unavailable while the node hangs.
func Watch(node Source, ping Ping) Source { return watched{node, &watchdog{ping: ping}} }

type watched struct {
	Source
	dog *watchdog
}

// Open implements Source.
func (w watched) Open(ctx context.Context, f File, off int64, tag string) (*Answer, error) {
	if f.piped && off > 0 {
		return w.Source.Open(ctx, f, off, tag)
	}
	w.dog.paused.Store(false)
	ctx, stop := w.dog.guard(ctx)
	a, err := w.Source.Open(ctx, f, off, tag)
	if err != nil {
		stop()
		if errors.Is(context.Cause(ctx), errNodeHangs) {
			err = fmt.Errorf("%w: %w", ErrUnavailable, errNodeHangs)
		}
		return nil, err
	}
	w.dog.paused.Store(f.piped)
	a.Body = watchedBody{a.Body, w.dog, ctx, stop}
	return a, nil
}

type watchedBody struct {
	body io.ReadCloser
	dog  *watchdog
	ctx  context.Context
	stop func()
}

func (b watchedBody) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	if n > 0 {
		b.dog.received.Store(true)
	}
	if err != nil && err != io.EOF && errors.Is(context.Cause(b.ctx), errNodeHangs) {
		err = nodeLost(errNodeHangs)
	}
	return n, err
}

func (b watchedBody) Close() error {
	defer b.stop()
	return b.body.Close()
}
