package pace

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// Budget is a node's part of a rate that its whole zone shares. Streams use up a credit, and wait
// while the policy core gets the next one. Without a core, as during the start of a node, the Budget
// works like a Limiter with the zone's rate. A nil Budget has no limit.
type Budget struct {
	alone *Limiter // has the rate
	// turns has one slot for each class, so that many background streams count as one.
	turns [2]chan struct{}

	mu      sync.Mutex // guards all below
	inside  []string   // registries in the zone
	ask     func(swarm.CreditUsed)
	asked   bool // Allow is yet to answer the last call of ask
	credit  credit
	changed chan struct{} // closed when a waiting stream has to look again
}

// credit is the bytes that the node may read between two times.
type credit struct {
	left, used  int64
	from, until time.Time
}

// NewBudget returns a budget with a rate in bytes a second. 0 or less: no limit.
func NewBudget(bytesPerSecond int64) *Budget {
	b := &Budget{alone: New(bytesPerSecond), changed: make(chan struct{})}
	for i := range b.turns {
		b.turns[i] = make(chan struct{}, 1)
	}
	return b
}

// Rate returns the bytes a second of the whole zone; 0: no limit.
func (b *Budget) Rate() int64 {
	if b == nil {
		return 0
	}
	return b.alone.Rate()
}

// SetRate changes the rate. The present credit still counts.
func (b *Budget) SetRate(bytesPerSecond int64) {
	b.alone.SetRate(bytesPerSecond)
	b.change(func() {})
}

// SetInside names the registries that are in the zone.
func (b *Budget) SetInside(registries []string) { b.change(func() { b.inside = registries }) }

// For returns the budget for the bytes of a registry: nil if the registry is in the zone.
func (b *Budget) For(registry string) *Budget {
	if b.Rate() == 0 {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if slices.Contains(b.inside, registry) {
		return nil
	}
	return b
}

// Attach makes streams call ask when they need credit, until detach is called. The caller answers each
// call with Allow.
func (b *Budget) Attach(ask func(swarm.CreditUsed)) (detach func()) {
	if b == nil {
		return func() {}
	}
	b.change(func() {
		b.ask = ask
		b.asked = false
	})
	return func() { b.change(func() { b.ask = nil }) }
}

// Allow replaces the credit. It does not wait.
func (b *Budget) Allow(a swarm.Allow) {
	from := time.Now().Add(a.After)
	b.change(func() {
		b.credit = credit{left: a.Bytes, from: from, until: from.Add(a.For)}
		b.asked = false
	})
}

// change calls f with the lock held, and wakes the streams that wait.
func (b *Budget) change(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
	close(b.changed)
	b.changed = make(chan struct{})
}

// Chunk returns how many bytes a stream should move between two calls of Wait.
func (b *Budget) Chunk() int {
	if b == nil {
		return MaxChunk
	}
	return b.alone.Chunk()
}

// Wait blocks until there was credit for n more bytes. It returns an error only if ctx is done.
func (b *Budget) Wait(ctx context.Context, c swarm.Class, n int) error {
	if b.Rate() == 0 {
		return ctx.Err()
	}
	turn := b.turns[min(int(c), 1)]
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for owed := int64(n); owed > 0 && ctx.Err() == nil; {
		taken, ok := b.take(ctx, owed)
		if !ok {
			return b.alone.Wait(ctx, c, int(owed))
		}
		owed -= taken
	}
	return ctx.Err()
}

// take takes up to n bytes of the credit. If there are none, it asks for more or waits for them, and
// returns 0. ok is false if there is no credit to wait for, because the core or the limit is gone.
func (b *Budget) take(ctx context.Context, n int64) (taken int64, ok bool) {
	b.mu.Lock()
	ask, changed, now := b.ask, b.changed, time.Now()
	rate, c := b.Rate(), &b.credit
	var begins <-chan time.Time
	switch {
	case ask == nil || rate == 0:
		b.mu.Unlock()
		return 0, false
	case b.asked:
	case now.Before(c.from):
		begins = time.After(c.from.Sub(now))
	case c.left > 0 && now.Before(c.until):
		taken = min(n, c.left)
		c.left -= taken
		c.used += taken
		b.mu.Unlock()
		return taken, true
	default:
		b.asked = true
		used := c.used
		b.mu.Unlock()
		ask(swarm.CreditUsed{Bytes: used, Budget: rate})
		return 0, true
	}
	b.mu.Unlock()
	select {
	case <-begins:
	case <-changed:
	case <-ctx.Done():
	}
	return 0, true
}
