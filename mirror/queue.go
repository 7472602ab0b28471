package mirror

import (
	"net/http"
	"time"

	"github.com/meshd-project/meshd/internal/fetch"
)

// awaitTurn waits until the node has room to fetch the blob. That time does not count towards a
// failover. A request waits only once, also if it opens the blob again.
func (d *delivery) awaitTurn(q fetch.Request) {
	if d.leave != nil {
		return
	}
	resume := d.failover.Pause()
	d.leave = d.m.content.AwaitTurn(d.r.Context(), q, maxQueueTime(d.r))
	resume()
}

func (d *delivery) leaveQueue() {
	if d.leave != nil {
		d.leave()
	}
}

// maxQueueTime returns how long a request may wait for its turn, so that the blob can still begin
// before the client times out.
func maxQueueTime(r *http.Request) time.Duration {
	switch {
	case isCRIO(r): // see clientPatience
		return 3 * time.Second
	case usesContainerd(r): // the first releases of 1.7 cancel a pull after a minute without progress
		return 45 * time.Second
	}
	return 20 * time.Second // many clients wait 30 s for a response
}
