package mirror

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/fetch"
)

// awaitTurn waits until the node has room to fetch the blob, and fails if the client leaves meanwhile.
// That time does not count towards a failover. A stopping node has no time to lose, so it ends the wait.
//
// A request waits only once, also if it opens the blob again. It does not wait if it brings a token of
// the registry, which could expire, and which only the client can renew.
func (d *delivery) awaitTurn(q fetch.Request) error {
	if d.leave != nil || isBearer(q.Authorization) {
		return nil
	}
	ctx, cancel := context.WithCancel(d.r.Context())
	defer cancel()
	defer context.AfterFunc(d.m.drain.stopping, cancel)()
	resume := d.failover.Pause()
	d.leave = d.m.content.AwaitTurn(ctx, q, maxQueueTime(d.r))
	resume()
	return d.r.Context().Err()
}

func isBearer(authorization string) bool {
	scheme, _, _ := strings.Cut(authorization, " ")
	return strings.EqualFold(scheme, "Bearer")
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
	return 10 * time.Second // many clients wait 30 s for a response, and the registry may be slow too
}
