package exchange

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
)

// The store evicts no blob that is being read. But a client that writes what it reads to the same disk
// may need the room of that very blob, for example of a preheated model. The read then ends, so that
// the store can evict the blob, and the caller gets the rest from the origin.

// ErrGaveWay ends a read whose blob takes the disk space that the client needs. Handle.WriteRange has
// closed the handle by then.
var ErrGaveWay = fmt.Errorf("the client needs the disk space of the cached blob: %w", store.ErrNoSpace)

// probePatience is how long the origin may take to prove that it would send the rest.
const probePatience = 3 * time.Second

// MayGiveWay lets WriteRange end with ErrGaveWay. WriteRange first calls probe, which reads a byte
// of the blob from the origin. If the probe fails, WriteRange goes on reading from the cache.
func (h *Handle) MayGiveWay(probe func(context.Context) error) { h.probe = probe }

// originHasRest returns a function that runs the probe once and reports whether it succeeded. It returns
// nil if the handle has no probe.
func (h *Handle) originHasRest(ctx context.Context) func() bool {
	if h.probe == nil {
		return nil
	}
	return sync.OnceValue(func() bool {
		ctx, cancel := context.WithTimeout(ctx, probePatience)
		defer cancel()
		return h.probe(ctx) == nil
	})
}

// giveWay returns ErrGaveWay if the client has no room to write the rest of its range while the
// blob is on the disk. If the blob is still arriving, giveWay demands that much room for each
// download under way, and ends the pull if the room is lacking. A verified blob may be the only
// copy, so it stays as long as the rest of this one range fits.
func (r *Reader) giveWay() error {
	if r.originHasRest == nil {
		return nil
	}
	need := r.end - r.off
	arrives := r.pull != nil && !r.pull.state.isVerified()
	if arrives {
		need *= r.x.waiting.Load()
	}
	if !r.x.store.IsInTheWay(r.storeName(), need) || !r.originHasRest() {
		return nil
	}
	if arrives {
		r.x.storage.storeFailed(r.pull, ErrGaveWay)
	}
	return ErrGaveWay
}

// storeName returns the name of the reader's blob in the store.
func (r *Reader) storeName() digest.Digest {
	if r.pull != nil {
		return r.pull.digest
	}
	return r.blob.Digest()
}
