package node

import (
	"context"
	"net/http"
	"sync"
	"time"
)

const (
	// downloadGap is how long a client may need between two requests of one download.
	downloadGap = 250 * time.Millisecond
	// maxGapWait is how long a stopping node waits for such a gap. Some clients never pause.
	maxGapWait = 2 * time.Second
)

// downloads tracks whether clients are downloading models or files. It is safe for concurrent use.
type downloads struct {
	mu            sync.Mutex // guards all fields
	stopping      bool
	before, after activity // of the requests that began before the stop, and of later ones
}

// activity counts requests.
type activity struct {
	running int
	ended   time.Time // when the last one ended
}

func (a *activity) within(d time.Duration) bool { return a.running > 0 || time.Since(a.ended) < d }

// watch returns a handler whose requests count as downloads.
func (d *downloads) watch(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer d.end(d.begin())
		next.ServeHTTP(w, r)
	})
}

func (d *downloads) begin() *activity {
	d.mu.Lock()
	defer d.mu.Unlock()
	a := &d.before
	if d.stopping {
		a = &d.after
	}
	a.running++
	return a
}

func (d *downloads) end(a *activity) {
	d.mu.Lock()
	defer d.mu.Unlock()
	a.running, a.ended = a.running-1, time.Now()
}

func (d *downloads) underWay() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.before.within(downloadGap) || d.before.within(maxGapWait) && d.after.within(downloadGap)
}

// finish waits for the requests that have begun, and briefly for those that follow, or until ctx ends.
func (d *downloads) finish(ctx context.Context) {
	d.mu.Lock()
	d.stopping = true
	d.mu.Unlock()
	poll := time.NewTicker(downloadGap / 5)
	defer poll.Stop()
	for d.underWay() {
		select {
		case <-ctx.Done():
			return
		case <-poll.C:
		}
	}
}
