package pace

import (
	"context"
	"io"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// Limit is a *Limiter or a *Budget.
type Limit interface {
	Rate() int64
	Chunk() int
	Wait(ctx context.Context, c swarm.Class, n int) error
}

// Read reads at most one chunk into p and then waits until all limits allow it. Without a limit it
// fills the chunk; with one it returns what is available. It waits only after the bytes have
// arrived, so a slow sender uses up no tokens. waited is the time spent waiting for the limits.
// Errors are those of io.ReadAtLeast or ctx.
func Read(ctx context.Context, c swarm.Class, r io.Reader, p []byte, limits ...Limit) (n int, waited time.Duration, err error) {
	p = p[:min(len(p), MaxChunk)]
	minimum := len(p)
	for _, l := range limits {
		if l.Rate() > 0 {
			p, minimum = p[:min(len(p), l.Chunk())], 1
		}
	}
	if n, err = io.ReadAtLeast(r, p, minimum); err != nil {
		return n, 0, err
	}
	began := time.Now()
	for _, l := range limits {
		if err := l.Wait(ctx, c, n); err != nil {
			return n, time.Since(began), err
		}
	}
	return n, time.Since(began), nil
}
