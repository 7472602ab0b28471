package pace

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"golang.org/x/time/rate"
)

const (
	// MaxChunk is what Chunk returns, in bytes, for a limiter without a limit.
	MaxChunk = 256 << 10
	minChunk = 1 << 10

	chunkTime = 2 * time.Millisecond
	burstTime = 30 * time.Millisecond

	// maxYield is the longest time that a background chunk may take while the foreground is busy,
	// as a multiple of its time at the full rate.
	maxYield = 20
	// maxDebt limits how far Charge may run ahead of the rate. Once Charge has counted the bytes of
	// this much time in advance, it ignores further bytes until Wait has made up for some.
	maxDebt = time.Second
)

// Limiter limits the rate of all streams that share it.
type Limiter struct {
	bucket  *rate.Limiter
	rate    atomic.Int64                  // bytes/s; 0: no limit
	changed atomic.Pointer[chan struct{}] // closed at the next change of the rate
	// turns has one slot for each class. Only the stream that holds the slot waits at the bucket;
	// the others queue here. Therefore a change of the rate interrupts at most two waits at the
	// bucket, and the foreground has at most one background chunk ahead of it.
	turns [2]chan struct{}
}

// New returns a limiter with a rate in bytes a second. 0 or less: no limit.
func New(bytesPerSecond int64) *Limiter {
	l := &Limiter{bucket: rate.NewLimiter(rate.Inf, minChunk)}
	for i := range l.turns {
		l.turns[i] = make(chan struct{}, 1)
	}
	l.changed.Store(new(chan struct{}))
	l.SetRate(bytesPerSecond)
	return l
}

// Rate returns bytes a second; 0: no limit.
func (l *Limiter) Rate() int64 {
	if l == nil {
		return 0
	}
	return l.rate.Load()
}

// SetRate changes the rate, also for callers that are waiting.
func (l *Limiter) SetRate(bytesPerSecond int64) {
	bytesPerSecond = max(bytesPerSecond, 0)
	l.rate.Store(bytesPerSecond)
	next := make(chan struct{})
	defer func() {
		if before := *l.changed.Swap(&next); before != nil {
			close(before)
		}
	}()
	if bytesPerSecond == 0 {
		l.bucket.SetLimit(rate.Inf)
		return
	}
	l.bucket.SetLimit(rate.Limit(bytesPerSecond))
	l.bucket.SetBurst(max(bytesIn(burstTime, bytesPerSecond), 4*minChunk))
}

func bytesIn(d time.Duration, bytesPerSecond int64) int {
	return int(min(float64(bytesPerSecond)*d.Seconds(), 1<<40))
}

// Chunk returns how many bytes a stream should move between two calls of Wait.
func (l *Limiter) Chunk() int {
	r := l.Rate()
	if r == 0 {
		return MaxChunk
	}
	return min(max(bytesIn(chunkTime, r), minChunk), MaxChunk)
}

// Wait blocks until the rate allows n more bytes. It may be called before sending them or after
// receiving them. It returns an error only if ctx is done. n should not exceed Chunk.
func (l *Limiter) Wait(ctx context.Context, c swarm.Class, n int) error {
	if l.Rate() == 0 {
		return ctx.Err()
	}
	turn := l.turns[min(int(c), 1)]
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for n > 0 {
		part := min(n, minBurst(l.bucket))
		if c != swarm.Foreground {
			if err := l.yield(ctx, part); err != nil {
				return err
			}
		}
		taken, err := l.take(ctx, part)
		if err != nil {
			return err
		}
		if taken {
			n -= part
		}
	}
	return nil
}

// take waits for n tokens. It returns false if the rate changes meanwhile, and the caller tries
// again: 1 KiB at an old rate of 1 B/s would take a quarter of an hour.
func (l *Limiter) take(ctx context.Context, n int) (taken bool, err error) {
	changed := *l.changed.Load()
	r := l.bucket.ReserveN(time.Now(), n)
	if !r.OK() { // the bucket has shrunk
		return false, ctx.Err()
	}
	timer := time.NewTimer(r.Delay())
	defer timer.Stop()
	select {
	case <-timer.C:
		return true, nil
	case <-changed:
		r.Cancel()
		return false, nil
	case <-ctx.Done():
		r.Cancel()
		return false, ctx.Err()
	}
}

// minBurst returns how many tokens to ask for at most: half the bucket, because a change of the
// rate may shrink it meanwhile.
func minBurst(b *rate.Limiter) int { return max(b.Burst()/2, 1) }

// yield makes a background stream wait until the bucket is half full, but not so long that its n
// bytes take more than maxYield times as long as at the full rate.
func (l *Limiter) yield(ctx context.Context, n int) error {
	began := time.Now()
	for {
		changed := *l.changed.Load()
		r := l.Rate()
		if r == 0 {
			return nil
		}
		limit := time.Duration(float64((maxYield-1)*n) / float64(r) * float64(time.Second))
		missing := float64(l.bucket.Burst())/2 - l.bucket.Tokens()
		wait := min(time.Duration(missing/float64(r)*float64(time.Second))+time.Microsecond, limit-time.Since(began))
		if missing <= 0 || wait <= 0 {
			return nil
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-changed:
			timer.Stop()
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		}
	}
}

// Charge counts n bytes that were sent without Wait, such as control messages. Later calls of Wait
// make up for them. Charge never blocks.
func (l *Limiter) Charge(n int) {
	r := l.Rate()
	if r == 0 || l.bucket.Tokens() < -float64(bytesIn(maxDebt, r)) {
		return
	}
	for now := time.Now(); n > 0; {
		part := min(n, minBurst(l.bucket))
		l.bucket.ReserveN(now, part)
		n -= part
	}
}
