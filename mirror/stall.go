package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// recheckTime is how often a watchdog asks again whether overdue bytes are still expected.
const recheckTime = time.Second

// watchdog ends the wait for a source that has stalled.
type watchdog struct {
	first, next time.Duration // how long the first byte may take, and each later one
	// expects reports whether overdue bytes are still on their way. nil: they never are.
	expects func(context.Context) bool
}

// watch calls write with a writer to w. If the source stalls, watch ends the context of write, and
// returns errStall.
func (d watchdog) watch(ctx context.Context, w io.Writer, write func(context.Context, io.Writer) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watched := &watchedWriter{to: w, next: d.next}
	watched.start(d.first, func() bool { return d.expects != nil && d.expects(ctx) }, func() { cancel(errStall) })
	defer watched.pause()
	err := write(ctx, watched)
	if err != nil && errors.Is(context.Cause(ctx), errStall) {
		return fmt.Errorf("read blob: %w", errStall)
	}
	return err
}

// watchedWriter stops the timer during each write to the client, which has a deadline of its own.
type watchedWriter struct {
	to   io.Writer
	next time.Duration

	mu    sync.Mutex // guards timer and due
	timer *time.Timer
	due   time.Time // of the next byte; zero while the timer is stopped
}

// start calls stalled when a byte is overdue and no longer expected.
func (w *watchedWriter) start(first time.Duration, expects func() bool, stalled func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.due = time.Now().Add(first)
	w.timer = time.AfterFunc(first, func() {
		expected := expects()
		w.mu.Lock()
		defer w.mu.Unlock()
		switch {
		case w.due.IsZero() || time.Now().Before(w.due): // it has come meanwhile
		case expected:
			w.timer.Reset(recheckTime)
		default:
			stalled()
		}
	})
}

func (w *watchedWriter) pause() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.due = time.Time{}
	w.timer.Stop()
}

func (w *watchedWriter) resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.due = time.Now().Add(w.next)
	w.timer.Reset(w.next)
}

func (w *watchedWriter) Write(p []byte) (int, error) {
	w.pause()
	defer w.resume()
	return w.to.Write(p)
}
