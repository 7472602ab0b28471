package exchange

import (
	"context"
	"fmt"
	"sync"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
)

// Prefetch begins to bring a whole blob onto the disk that a client is expected to open soon. It
// returns once the core has been told, so the core hears of blobs in the order of the calls. The
// caller has to call wait, which returns when the blob is on disk or the prefetch has ended.
//
// A prefetch differs from Fetch in these ways:
//   - The core knows of no reader.
//   - It does not begin if the registry has recently rate limited requests.
//   - It ends at the first failure of an origin, so that the client does not inherit the pause
//     before the next attempt.
//   - It ends when a blob that somebody needs now finds no room on disk.
//   - The first client that opens the blob before ctx ends is told where the bytes came from, even
//     if they are on disk by then. If there is no such client, the bytes count as unused.
func (x *Exchange) Prefetch(ctx context.Context, w fetch.Request) (wait func() error) {
	if x.isThrottled(w.Registry) {
		return func() error { return errThrottled }
	}
	var before int64
	if p := x.pulls.get(storeName(w)); p != nil {
		before = p.state.sources().received()
	}
	h, err := x.open(demand{Request: w, purpose: toPrefetch})
	if err != nil {
		return func() error { return err }
	}
	if h.pull == nil {
		return h.Close
	}
	x.prefetches.add(ctx, h.pull, before)
	return func() error {
		if err := h.awaitPrefetched(ctx); err != nil {
			return fmt.Errorf("prefetch %s: %w", w.Digest, err)
		}
		return nil
	}
}

// awaitPrefetched waits for the end of a prefetch, and closes its handle.
func (h *Handle) awaitPrefetched(ctx context.Context) (err error) {
	p := h.pull
	select {
	case <-p.finished:
		defer func() { _ = h.Close() }()
		return h.storedError()
	case <-p.origins.firstFailure:
		err = p.origins.lastError()
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	_ = h.Close()
	if p.users.noneLeft() {
		h.x.post(pullEvent{swarm.Unwanted{Digest: p.digest}, p})
	}
	return err
}

// HasRoom reports whether the store can take all these blobs, if it evicts what nobody uses. Their
// sizes have to be known.
func (x *Exchange) HasRoom(wants []fetch.Request) bool {
	var missing int64
	for _, w := range wants {
		own, _ := x.store.Stat(storeName(w))
		missing += max(min(w.Size, swarm.MaxBlobSize)-own.Room, 0)
	}
	return missing == 0 || x.store.FitsForClient(missing) == nil
}

// Expedite keeps a layer that is being fetched from waiting for lower layers, because a client is
// expected to need it for another image.
func (x *Exchange) Expedite(ref oci.Ref, layer digest.Digest) {
	if p := x.pulls.get(storeName(fetch.Request{Ref: ref, Digest: layer})); p != nil {
		x.tryPost(pullEvent{swarm.InOtherImage{Digest: p.digest}, p})
	}
}

// endPrefetches ends the pulls that only prefetches want, so that the store may evict their blobs.
func (s *storage) endPrefetches() {
	for _, p := range s.pulls.list() {
		if p.state.partial() != nil && p.users.closePrefetched() {
			s.storeFailed(p, fmt.Errorf("prefetch cancelled to make room for another blob: %w", store.ErrNoSpace))
			select {
			case <-p.finished:
			case <-s.ended:
			}
		}
	}
}

// prefetches has the prefetched blobs that no client has opened yet, and counts their bytes. It
// is safe for concurrent use.
type prefetches struct {
	mu       sync.Mutex // guards the fields below; it is taken before the locks of a pull
	unopened map[digest.Digest]*prefetch
	bytes    int64 // Status.PrefetchedBytes
	unused   int64 // Status.PrefetchedUnusedBytes
}

// prefetch is a blob that clients are expected to open.
type prefetch struct {
	pull     *pull
	before   int64 // bytes that the pull had received when the prefetch began
	expected int   // calls of Prefetch whose context has not ended
}

// add remembers the pull of a prefetch until a client opens its blob, or until ctx ends.
func (t *prefetches) add(ctx context.Context, p *pull, before int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !p.users.onlyPrefetched() {
		return
	}
	f := t.unopened[p.digest]
	if f == nil || f.pull != p {
		t.remove(p.digest) // an earlier one, which has failed
		f = &prefetch{pull: p, before: before}
		if t.unopened == nil {
			t.unopened = make(map[digest.Digest]*prefetch)
		}
		t.unopened[p.digest] = f
	}
	f.expected++
	context.AfterFunc(ctx, func() { t.expire(f) })
}

// expire notes that one of the expected clients will not come.
func (t *prefetches) expire(f *prefetch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.expected--; f.expected == 0 && t.unopened[f.pull.digest] == f {
		_, n := t.remove(f.pull.digest)
		t.unused += n
	}
}

// opened notes that a client has opened a blob. If that was prefetched, opened returns where the
// pieces came from. Otherwise it returns nil.
func (t *prefetches) opened(name digest.Digest) *pieces {
	t.mu.Lock()
	defer t.mu.Unlock()
	from, _ := t.remove(name)
	return from
}

// remove forgets the prefetch of a blob, if there is one, and counts the n bytes that it has
// brought. The caller holds t.mu.
func (t *prefetches) remove(name digest.Digest) (from *pieces, n int64) {
	f := t.unopened[name]
	if f == nil {
		return nil, 0
	}
	delete(t.unopened, name)
	from = f.pull.state.sources()
	n = max(from.received()-f.before, 0)
	t.bytes += n
	return from, n
}

func (t *prefetches) counts() (bytes, unused int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bytes, t.unused
}

// received returns the total size of the pieces that came over the network.
func (p *pieces) received() (bytes int64) {
	for i, from := range p.from {
		if from.Source != "" && from.Source != fromDisk {
			_, n := p.layout.Span(swarm.PieceIndex(i))
			bytes += n
		}
	}
	return bytes
}
