package exchange

import (
	"context"
	"time"

	"github.com/meshd-project/meshd/internal/blobid"
	"github.com/meshd-project/meshd/internal/fetch"
)

// AwaitTurn waits until the node has room to fetch one more blob for a client, but at most for maxWait
// or until ctx ends (package fetchqueue). The caller then starts its own timeouts, calls Open or Fetch,
// and calls leave when it no longer needs the blob.
//
// A blob that is here or on its way does not wait. Neither does a range, because a running container
// may need it, or it continues a download that has had its turn.
func (x *Exchange) AwaitTurn(ctx context.Context, q fetch.Request, maxWait time.Duration) (leave func()) {
	name := storeName(q)
	if len(q.Ranges) > 0 || x.pulls.get(name) != nil || x.Has(q) {
		return func() {}
	}
	began := time.Now()
	leave = x.pulls.queue.Wait(ctx, blobid.Of(name), q, maxWait)
	delivery := DeliveryOf(ctx)
	delivery.Open(began)
	delivery.Add(Supplier{Source: fromQueue}, 0, time.Since(began))
	return leave
}
