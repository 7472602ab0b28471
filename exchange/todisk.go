package exchange

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/opencontainers/go-digest"
	"go.opentelemetry.io/otel/trace"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// Fetch brings a whole blob onto the disk. It returns when the blob is complete there, or with the
// error of the fetch. progress may be nil; it is called from this goroutine with the number of
// bytes that are here, and must not wait. There is no timeout but ctx, because a fetch without
// progress fails by itself. When ctx ends, a background fetch that nobody else wants ends too, and
// the pieces that have come stay for the next fetch. q is as for Open, but has no ranges.
func (x *Exchange) Fetch(ctx context.Context, q fetch.Request, progress func(bytes int64)) error {
	x.wanted(ctx, q)
	return x.fetchToDisk(ctx, demand{Request: q, purpose: toStore, waiting: trace.SpanFromContext(ctx)}, progress)
}

func (x *Exchange) fetchToDisk(ctx context.Context, w demand, progress func(bytes int64)) error {
	h, err := x.open(w)
	if err != nil {
		return err
	}
	defer func() { _ = h.Close() }()
	if progress == nil {
		progress = func(int64) {}
	}
	if h.pull == nil {
		progress(h.size)
		return x.checkPublic(ctx, w.Request, h)
	}
	defer x.bookFetch(DeliveryOf(ctx), h.pull, time.Now())
	err = h.awaitStored(ctx, progress)
	if ctx.Err() != nil {
		_ = h.Close() // first, so that the core sees no reader
		x.post(swarm.Unwanted{Digest: h.pull.digest})
	}
	if err != nil {
		return fmt.Errorf("fetch %s: %w", w.Digest, err)
	}
	return x.checkPublic(ctx, w.Request, h)
}

// holdKey is the key of a *store.Hold in a context.
type holdKey struct{}

// Hold returns a context for the calls of Fetch and Reserve that bring one image. Their blobs, and
// those named here, are not evicted before release is called.
func (x *Exchange) Hold(ctx context.Context, names ...digest.Digest) (_ context.Context, release func()) {
	hold := x.store.NewHold()
	for _, d := range names {
		hold.Add(d)
	}
	return context.WithValue(ctx, holdKey{}, hold), hold.Release
}

// Reserve adds blobs to the Hold of ctx. It returns store.ErrNoSpace if the store cannot have all of
// them at once. It evicts and fetches nothing.
func (x *Exchange) Reserve(ctx context.Context, wants []fetch.Request) error {
	missing := make(map[digest.Digest]int64)
	for _, w := range wants {
		x.wanted(ctx, w)
		if info, _ := x.store.Stat(storeName(w)); !info.Complete {
			missing[storeName(w)] = max(min(w.Size, swarm.MaxBlobSize)-info.Room, 0)
		}
	}
	var sum int64
	for _, n := range missing {
		sum += n
	}
	if sum == 0 {
		return nil
	}
	return x.store.Fits(sum)
}

// wanted tells the store that somebody has asked for a blob, and adds the blob to the Hold of ctx, if
// there is one.
func (x *Exchange) wanted(ctx context.Context, w fetch.Request) {
	x.store.Want(storeName(w))
	if hold, ok := ctx.Value(holdKey{}).(*store.Hold); ok {
		hold.Add(storeName(w))
	}
}

// awaitStored waits until the pull has finished, and calls progress meanwhile. It returns nil
// if the blob is on disk then, and else the error that says why it is not.
func (h *Handle) awaitStored(ctx context.Context, progress func(int64)) error {
	p := h.pull
	for {
		stored := p.state.storing()
		if stored.err != nil {
			return stored.err
		}
		progress(stored.bytes)
		select {
		case <-stored.changed:
		case <-p.finished:
			return h.storedError()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// storedError returns why the blob of a finished pull is not on disk, or nil if it is.
func (h *Handle) storedError() error {
	p := h.pull
	info, err := h.x.store.Stat(p.digest)
	if err == nil && info.Complete {
		return nil
	}
	return cmp.Or(p.state.storing().err, ErrClosed)
}
