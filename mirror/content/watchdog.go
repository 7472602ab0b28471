package content

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meshd-project/meshd/mirror/internal/overdue"
)

// OriginTimeout is how long a registry may take for the first byte of a blob that is passed on. Some
// caches get the whole blob first. Without meshd, containerd waits for 5 min and docker without a limit.
const OriginTimeout = 10 * time.Minute

// watchdog ends the wait for a source that has stalled. The zero value never does.
type watchdog struct {
	first, next time.Duration // how long the first byte may take, and each later one
	// expects reports whether overdue bytes are still on their way. nil: they never are.
	expects func(context.Context) bool
}

// watchdog returns how long the present source may take.
func (c *Content) watchdog() watchdog {
	dog := watchdog{first: c.read.StallTimeout, next: c.read.StallTimeout}
	if !c.begun && c.read.FirstByteTimeout > 0 {
		dog.first = max(time.Until(c.firstByte), overdue.Recheck)
	}
	if c.step.via == viaMesh {
		dog.expects = func(ctx context.Context) bool {
			q := c.read.Request
			q.OriginDown = c.read.IsOriginDown()
			return c.mesh.Expects(ctx, q)
		}
	}
	return dog
}

// watch calls write with a writer to w. If the source stalls, watch ends the context of write, and
// returns ErrStall.
func (d watchdog) watch(ctx context.Context, w io.Writer, write func(context.Context, io.Writer) error) error {
	if d.first == 0 {
		return write(ctx, w)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	expects := func() bool { return d.expects != nil && d.expects(ctx) }
	timer := overdue.After(d.first, expects, func() { cancel(ErrStall) })
	defer timer.Stop()
	err := write(ctx, watchedWriter{w, timer, d.next})
	if err != nil && errors.Is(context.Cause(ctx), ErrStall) {
		return fmt.Errorf("read blob: %w", ErrStall)
	}
	return err
}

// watchedWriter stops the timer during each write to the client, which has a deadline of its own.
type watchedWriter struct {
	to    io.Writer
	timer *overdue.Timer
	next  time.Duration
}

func (w watchedWriter) Write(p []byte) (int, error) {
	w.timer.Stop()
	defer w.timer.Reset(w.next)
	return w.to.Write(p)
}
