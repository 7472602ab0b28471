package exchange

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/byterange"
)

// Handle is an open blob. Its size is known, and its bytes are on disk or on their way. The blob is
// not evicted while the handle is open.
type Handle struct {
	x    *Exchange
	pull *pull       // nil if the blob was complete at Open
	blob *store.Blob // the complete blob; nil for the empty one
	size int64
	want demand // without its credentials

	delivery   *Delivery     // nil if nobody wants to know
	prefetched *pieces       // who sent the pieces that Prefetch has brought, or nil
	waited     time.Duration // until bytes could be expected; the first reader reports it

	log     *rangeLog     // nil unless the client wants a part of a blob that is on its way
	repeats byterange.Set // unverified bytes that this host had got before, and requests again

	last  *Reader                     // of WriteRange
	ahead []pieceRun                  // of the ranges that the client has yet to read, if there are several
	probe func(context.Context) error // of MayGiveWay; nil: the blob never gives way

	mu sync.Mutex
	// placeholder is the id of a reader that the core is told of until the client has a real one.
	// It is 0 if there is none.
	placeholder uint64
	closed      bool
}

// await returns once the blob's size is known and bytes can be expected. It returns an error when
// there has been no sign of the blob for openTimeout, and the core expects none.
func (h *Handle) await(ctx context.Context, started time.Time) error {
	p, most := h.pull, openTimeout
	patience := time.NewTimer(time.Until(started.Add(most)))
	defer patience.Stop()
	for {
		size, ready, changed, err := p.state.prospect(h.placeholder, h.want.part().off, h.want.isPart())
		h.size = size
		switch {
		case err != nil:
			return err
		case ready:
			return nil
		}
		select {
		case <-changed:
		case <-patience.C:
			left := time.Until(p.unsized.lastSign().Add(most))
			if left <= 0 && !h.x.expects(ctx, p.digest, h.want.origin().Zero()) {
				return fmt.Errorf("%w in %v", ErrNoProvider, most)
			}
			patience.Reset(max(left, time.Second))
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Size returns the blob's size in bytes.
func (h *Handle) Size() int64 { return h.size }

// Reader returns a reader of n bytes from offset off, or of all bytes from there if n < 0. Close
// it before the handle.
func (h *Handle) Reader(off, n int64) (*Reader, error) {
	if n < 0 {
		n = h.size - off
	}
	if off < 0 || n < 0 || n > h.size-off {
		return nil, fmt.Errorf("read %d bytes from %d of %d: %w", n, off, h.size, ErrRange)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil, ErrReaderClosed
	}
	r := &Reader{
		x: h.x, pull: h.pull, blob: h.blob, size: h.size, part: h.want.isPart() && n < h.size,
		sparse: h.want.isSparse(), mayPassOn: h.want.mayPassOn(), start: off, off: off, end: off + n, closed: make(chan struct{}),
		delivery: h.delivery, prefetched: h.prefetched, reported: off,
	}
	if h.prefetched != nil && h.prefetched.size != h.size {
		r.prefetched = nil
	}
	if h.pull != nil {
		r.pieceSize = swarm.LayoutOf(h.size).PieceSize
		r.cautiousUntil = time.Now().Add(h.caution(r) - h.waited)
		r.waited(h.waited)
		h.waited = 0
		r.origin, r.log, r.repeats = h.want.origin(), h.log, h.repeats
		r.register()
		h.dropPlaceholder()
	}
	return r, nil
}

// WriteRange writes n bytes from offset off to w as they arrive, or all bytes from there if n < 0.
// It ends with ctx. Only one goroutine may call it. It closes the reader of the previous range only
// after it has opened the next reader, so that the exchange goes on fetching the blob. All ranges
// of a handle count as one response: if the blob proves wrong after the first range, the others
// fail.
func (h *Handle) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	r, err := h.Reader(off, n)
	if err != nil {
		return err
	}
	defer h.nextRange()
	h.closeLast()
	if h.last != nil {
		r.restarts, r.delivered = h.last.restarts, h.last.delivered
	}
	h.last = r
	r.originHasRest = h.originHasRest(ctx)
	defer context.AfterFunc(ctx, func() { _ = r.Close() })()
	_, err = r.WriteTo(w)
	if errors.Is(err, ErrReaderClosed) && r.off == r.end {
		return nil // the client has hung up after its last byte
	}
	if errors.Is(err, ErrGaveWay) {
		_ = h.Close()
	}
	return err
}

func (h *Handle) closeLast() {
	if h.last != nil {
		_ = h.last.Close()
	}
}

// dropPlaceholder tells the core that the handle's placeholder reader is gone. The caller holds
// h.mu.
func (h *Handle) dropPlaceholder() {
	if h.placeholder != 0 {
		h.x.post(swarm.ReadClosed{Digest: h.pull.digest, Reader: h.placeholder})
		h.placeholder = 0
	}
}

// Close ends the client's use of the blob. The fetch goes on for other clients.
func (h *Handle) Close() error {
	h.closeLast()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil
	}
	h.closed = true
	h.reportUse()
	if h.pull != nil {
		h.dropRuns(len(h.ahead))
		h.dropPlaceholder()
		h.pull.users.leave(h.want)
		h.pull.release()
		h.x.waiting.Add(-1)
	}
	if h.blob != nil {
		return h.blob.Close()
	}
	return nil
}
