package origin

import (
	"context"
	"slices"
	"sync"
	"time"
)

// downloads counts the GETs of blobs that are under way, from the request to the end of the body.
// Some registries take only a few at a time and answer further ones with 429. Such a request waits
// here for the place of another one. It is safe for concurrent use.
type downloads struct {
	mu     sync.Mutex
	queues map[limitKey]*downloadQueue // those with a running download
}

type downloadQueue struct {
	running int
	waiting []chan struct{} // the oldest first; each is closed when its request may be sent again
}

// begin counts a download until end is called. served says that the registry has accepted it, so that
// its end frees a place. Only the first call of end counts.
func (d *downloads) begin(key limitKey) (end func(served bool)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.queues[key] == nil {
		d.queues[key] = &downloadQueue{}
	}
	d.queues[key].running++
	var once sync.Once
	return func(served bool) { once.Do(func() { d.end(key, served) }) }
}

func (d *downloads) end(key limitKey, served bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	q := d.queues[key]
	switch q.running--; {
	case q.running == 0: // no other place will be freed
		for _, turn := range q.waiting {
			close(turn)
		}
		delete(d.queues, key)
	case served && len(q.waiting) > 0:
		close(q.waiting[0])
		q.waiting = q.waiting[1:]
	}
}

// isFull reports whether requests wait for a place.
func (d *downloads) isFull(key limitKey) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.queues[key] != nil && len(d.queues[key].waiting) > 0
}

// awaitPlace waits until another download has ended, but at most for the given time. It returns
// false if there is none, or if ctx has ended.
func (d *downloads) awaitPlace(ctx context.Context, key limitKey, most time.Duration) bool {
	turn := make(chan struct{})
	d.mu.Lock()
	q := d.queues[key]
	if q == nil {
		d.mu.Unlock()
		return false
	}
	q.waiting = append(q.waiting, turn)
	d.mu.Unlock()
	select {
	case <-turn:
		return true
	case <-time.After(most):
	case <-ctx.Done():
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	q.waiting = slices.DeleteFunc(q.waiting, func(other chan struct{}) bool { return other == turn })
	return ctx.Err() == nil
}
