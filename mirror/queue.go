package mirror

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/fetch"
)

// awaitTurn waits in the node's queue of fetches, and fails if the client leaves meanwhile. The wait
// does not count towards a failover. It ends when the node begins to stop, so that pulls finish in time.
//
// A request waits only once, even if it opens the blob again. A request with the registry's own token
// does not wait, because the token could expire and only the client can renew it.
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
