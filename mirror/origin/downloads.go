package origin

import (
	"context"
	"slices"
	"sync"
	"time"
)

// downloads counts the GETs of blobs that are under way, from the request to the end of the body.
// Some registries take only a few at a time and answer further ones with 429 or 503. A refused
// request waits here until another download ends and frees its place. It is safe for concurrent
// use.
type downloads struct {
	mu     sync.Mutex
	queues map[limitKey]*downloadQueue // those with a running or waiting download
}

type downloadQueue struct {
	running int
	waiting []chan bool // the oldest first; each is told once whether it has got a place
}

// begin counts a download until end is called. refused means that the registry was too busy for
// the download, so that its end frees no place. Only the first call of end counts.
func (d *downloads) begin(key limitKey) (end func(refused bool)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.queues[key] == nil {
		d.queues[key] = &downloadQueue{}
	}
	d.queues[key].running++
	var once sync.Once
	return func(refused bool) { once.Do(func() { d.end(key, refused) }) }
}

func (d *downloads) end(key limitKey, refused bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	q := d.queues[key]
	switch q.running--; {
	case !refused && len(q.waiting) > 0:
		q.waiting[0] <- true
		q.waiting = q.waiting[1:]
	case q.running == 0: // the registry refuses even a single download
		for _, turn := range q.waiting {
			turn <- false
		}
		q.waiting = nil
	}
	d.dropIfEmpty(key)
}

// dropIfEmpty forgets a queue without downloads. The caller holds d.mu.
func (d *downloads) dropIfEmpty(key limitKey) {
	if q := d.queues[key]; q.running == 0 && len(q.waiting) == 0 {
		delete(d.queues, key)
	}
}

// isFull reports whether requests wait for a place.
func (d *downloads) isFull(key limitKey) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.queues[key] != nil && len(d.queues[key].waiting) > 0
}

// awaitPlace waits until another download frees a place, but at most for the given time. It returns
// false if no download is left that could free one, or if ctx has ended.
func (d *downloads) awaitPlace(ctx context.Context, key limitKey, most time.Duration) bool {
	turn := make(chan bool, 1)
	d.mu.Lock()
	q := d.queues[key]
	if q == nil {
		d.mu.Unlock()
		return false
	}
	q.waiting = append(q.waiting, turn)
	d.mu.Unlock()
	select {
	case got := <-turn:
		return got
	case <-time.After(most):
	case <-ctx.Done():
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(turn) > 0 { // a place came just now, and would be lost unless this request uses it
		return <-turn
	}
	q.waiting = slices.DeleteFunc(q.waiting, func(other chan bool) bool { return other == turn })
	d.dropIfEmpty(key)
	return ctx.Err() == nil
}
