package origin

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	slowTime = 4 * time.Second // a call that has run this long outlives its last caller
	lateTTL  = time.Minute     // by how long it outlives the caller
	maxLate  = 16              // the most GETs of one registry that run without a caller
)

// Calls is a table of running calls. Callers with the same key share a call. A slow call goes on for a
// minute after its last caller has left, so that the next one gets the result. It is safe for
// concurrent use.
type Calls[K comparable, V any] struct {
	slow time.Duration // a call that has run for less ends with its last caller
	// single means that each result goes to one caller only. A call with the zero key then ends
	// when its caller leaves.
	single bool
	origin func(K) string  // returns the registry of a key; only if single is set
	life   context.Context // ends with Close
	end    context.CancelFunc

	mu sync.Mutex // guards what follows, and callers and expiry of each call
	// open has the calls that the next caller may join. If single is set, it has only calls
	// without a caller.
	open    map[K]*call[V]
	running sync.WaitGroup
}

type call[V any] struct {
	begun   time.Time
	cancel  context.CancelFunc
	callers int
	expiry  *time.Timer // ends the call; nil if it always had a caller

	done  chan struct{} // closed when value and err are set
	value V
	err   error
}

// NewCalls returns an empty table.
func NewCalls[K comparable, V any]() *Calls[K, V] {
	t := &Calls[K, V]{slow: slowTime, open: make(map[K]*call[V])}
	t.life, t.end = context.WithCancel(context.Background())
	return t
}

// Do joins the running call with this key, or else starts a call of fn, and returns the result.
// joined reports whether the call was already running. When ctx ends, only this caller leaves. fn
// gets a context with the values of ctx.
func (t *Calls[K, V]) Do(ctx context.Context, key K, fn func(context.Context) (V, error)) (value V, joined bool, err error) {
	c, joined := t.join(ctx, key, fn)
	if c == nil {
		return value, false, ErrClosed
	}
	select {
	case <-c.done:
		if joined && isForClient(ctx) && errors.Is(c.err, ErrLoginPaused) { // the pause of the node's own login does not apply to a client
			return t.Do(ctx, key, fn)
		}
		return c.value, joined, c.err
	case <-ctx.Done():
		t.leave(key, c)
		return value, joined, context.Cause(ctx)
	}
}

func (t *Calls[K, V]) join(ctx context.Context, key K, fn func(context.Context) (V, error)) (c *call[V], joined bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.life.Err() != nil {
		return nil, false
	}
	if c, joined = t.open[key]; !joined {
		c = &call[V]{begun: time.Now(), done: make(chan struct{})}
		ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
		t.open[key] = c
		t.running.Go(func() { t.run(ctx, key, c, fn) })
	}
	if t.single {
		delete(t.open, key)
	}
	if c.callers++; c.expiry != nil {
		c.expiry.Stop()
	}
	return c, joined
}

func (t *Calls[K, V]) run(ctx context.Context, key K, c *call[V], fn func(context.Context) (V, error)) {
	defer close(c.done)
	defer context.AfterFunc(t.life, c.cancel)()
	if c.value, c.err = fn(ctx); c.err != nil && t.life.Err() != nil {
		c.err = ErrClosed
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.single || c.err != nil {
		t.drop(key, c)
	}
}

func (t *Calls[K, V]) leave(key K, c *call[V]) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.callers--; c.callers > 0 {
		return
	}
	if none := *new(K); t.single && key != none && t.open[key] == nil && t.countLate(key) < maxLate {
		t.open[key] = c
	}
	if t.open[key] != c || time.Since(c.begun) < t.slow || t.life.Err() != nil {
		t.drop(key, c)
		return
	}
	c.expiry = time.AfterFunc(lateTTL, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if c.callers == 0 {
			t.drop(key, c)
		}
	})
}

// countLate returns how many calls without a caller there are for the registry of a key. t.mu is held.
func (t *Calls[K, V]) countLate(key K) (n int) {
	for other := range t.open {
		if t.origin(other) == t.origin(key) {
			n++
		}
	}
	return n
}

// drop cancels a call. t.mu is held.
func (t *Calls[K, V]) drop(key K, c *call[V]) {
	c.cancel()
	if t.open[key] == c {
		delete(t.open, key)
	}
}

// idle reports whether nobody waits for the call with this key.
func (t *Calls[K, V]) idle(key K) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.open[key]
	return c != nil && c.callers == 0
}

// Close cancels all calls and waits until they have ended. Later ones fail with ErrClosed.
func (t *Calls[K, V]) Close() {
	t.mu.Lock()
	t.end()
	for key, c := range t.open {
		t.drop(key, c)
	}
	t.mu.Unlock()
	t.running.Wait()
}
