package node

import (
	"context"
	"net/http"
	"sync"
	"time"
)

// downloadGap is how long a client may need between two requests of one download.
const downloadGap = 250 * time.Millisecond

// downloads knows whether clients are getting models or files. It is safe for concurrent use.
type downloads struct {
	mu      sync.Mutex // guards all fields
	active  int        // requests that are being served
	changed time.Time  // when a request last began or ended
}

// watch returns a handler whose requests count as downloads.
func (d *downloads) watch(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		d.add(1)
		defer d.add(-1)
		next.ServeHTTP(w, r)
	})
}

func (d *downloads) add(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.active, d.changed = d.active+n, time.Now()
}

func (d *downloads) underWay() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.active > 0 || time.Since(d.changed) < downloadGap
}

// finish waits until no request is being served or likely to follow, or until ctx ends.
func (d *downloads) finish(ctx context.Context) {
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
