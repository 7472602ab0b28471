package store

import (
	"context"
	"hash"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/meshd-project/meshd/exchange/store/sha256x2"
)

// hashChunk is how many bytes the hasher hashes before it checks again whether it has to stop. That
// takes about a millisecond.
const hashChunk = 1 << 20

// hasher computes the digest of a whole blob while its pieces still arrive. It starts at the front
// of the file and follows the writers as far as there is no gap. It passes a piece in one of two
// ways. If the piece came with a Step that begins at the hasher's own state, the hasher takes the
// state at the Step's end. Otherwise it reads the piece back and hashes it. Both ways give the same
// digest.
//
// Its goroutine runs only while there is something to read.
type hasher struct {
	src     io.ReaderAt
	layout  pieceLayout
	newHash func() hash.Hash
	slots   chan struct{} // limits how many hashers of the store work at once
	total   *atomic.Int64 // Store.rehashed

	noted sha256x2.LaneStates // checkpoints of the present piece; used by the goroutine alone
	keep  func(piece int, noted sha256x2.LaneStates)

	mu      sync.Mutex
	cond    sync.Cond
	h       hash.Hash    // used by the goroutine alone while it runs, else guarded by mu
	hashed  int64        // bytes hashed
	written int64        // bytes from the start that are in the file and may be hashed
	states  []State      // of h at the start of each piece that it has reached
	steps   map[int]Step // of the pieces that it has not passed
	running bool
	stopped bool
	err     error // reading failed; Reset clears it
}

// Rehashed returns how many bytes were read back and hashed a second time for the digest of their
// blob since Open, because no Step covered them.
func (s *Store) Rehashed() int64 { return s.rehashed.Load() }

func newHasher(p *Partial) *hasher {
	h := &hasher{
		src: p, layout: p.layout, newHash: p.e.content().Algorithm().Hash,
		slots: p.s.hashing, total: &p.s.rehashed,
		keep: func(i int, noted sha256x2.LaneStates) { p.writeCheckpoints(i, ofBlob, noted) },
	}
	h.cond.L = &h.mu
	h.Reset()
	return h
}

// AddStep notes the Step of piece i, whose bytes are in the file. Call it before Grow announces them.
func (h *hasher) AddStep(i int, s Step) {
	if !s.from.Known() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.steps[i] = s
}

// Grow tells the hasher that the file now has all bytes from its start up to offset written, so
// that they can be hashed. written is the end of a piece.
func (h *hasher) Grow(written int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.written = max(h.written, written)
	if !h.running && h.takeSteps() {
		h.running = true
		go h.run()
	}
}

// takeSteps passes as many pieces as it can by their Steps, without reading them. It reports
// whether bytes have to be read next. The caller holds h.mu.
func (h *hasher) takeSteps() (mustRead bool) {
	for !h.stopped && h.err == nil && h.hashed < h.written {
		i := len(h.states) - 1
		off, _ := h.layout.span(i)
		s, ok := h.steps[i]
		delete(h.steps, i)
		if !ok || h.hashed != off || s.from != h.states[i] {
			return true
		}
		h.h = sha256x2.Resume(s.to, off+s.n)
		h.advance(s.n)
	}
	return false
}

// advance notes that h.h has got n more bytes of its present piece. The caller holds h.mu.
func (h *hasher) advance(n int64) {
	h.hashed += n
	if h.hashed == int64(len(h.states))*h.layout.pieceSize {
		h.states = append(h.states, sha256x2.StateOf(h.h))
		h.cond.Broadcast()
	}
}

func (h *hasher) run() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.takeSteps() {
		i := len(h.states) - 1
		h.mu.Unlock()
		n := h.beginRead(i)
		h.slots <- struct{}{}
		err := copyRange(h.h, h.src, h.hashed, n) // h.hashed changes only here while running
		<-h.slots
		h.mu.Lock()
		if h.err = err; err == nil {
			h.total.Add(n)
			h.advance(n)
		}
	}
	h.running = false
	h.cond.Broadcast()
}

// beginRead returns how many bytes of piece i to hash next. If the piece gets checkpoints, the
// hasher hashes from one checkpoint to the next, and beginRead notes them.
func (h *hasher) beginRead(i int) int64 {
	off, size := h.layout.span(i)
	at, part := h.hashed-off, partSize(size)
	if !UsesCheckpoints(size) || at >= lanes*part {
		return min(size-at, hashChunk)
	}
	h.noted[at/part] = sha256x2.StateOf(h.h)
	if at/part == lanes-1 {
		h.keep(i, h.noted)
	}
	return part
}

// State returns the State at the start of piece i if the hasher has got there, and otherwise the
// one that the piece's Step claims.
func (h *hasher) State(i int) State {
	h.mu.Lock()
	defer h.mu.Unlock()
	if i >= 0 && i < len(h.states) {
		return h.states[i]
	}
	return h.steps[i].from
}

// maxCatchUp limits the wait of CatchUp: it does not wait if the hasher is more bytes behind.
const maxCatchUp = 64 << 20

// CatchUp waits until the hasher has reached piece i, if all pieces before it are written and that
// does not take long.
func (h *hasher) CatchUp(i int) {
	off, _ := h.layout.span(i)
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.running && h.hashed < off && off <= min(h.written, h.hashed+maxCatchUp) {
		h.cond.Wait()
	}
}

// States returns the States at the start of the pieces that the hasher has reached.
func (h *hasher) States() []State {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.states)
}

// Wait waits until the first size bytes are hashed and returns their digest. It returns
// ErrIncomplete if Grow has announced fewer bytes than that, or if Reset ran meanwhile.
func (h *hasher) Wait(ctx context.Context, size int64) ([]byte, error) {
	stop := context.AfterFunc(ctx, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.cond.Broadcast()
	})
	defer stop()
	h.mu.Lock()
	defer h.mu.Unlock()
	for {
		switch {
		case h.err != nil:
			return nil, h.err
		case h.written < size:
			return nil, ErrIncomplete
		case h.hashed == size:
			return h.h.Sum(nil), nil
		case h.stopped:
			return nil, ErrClosed
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		}
		h.cond.Wait()
	}
}

// Stop ends the goroutine and waits for it. Nothing is hashed afterwards, until Reset.
func (h *hasher) Stop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopped = true
	for h.running {
		h.cond.Wait()
	}
	h.cond.Broadcast()
}

// Reset forgets all that was hashed, so that the next Grow starts again at the front of the blob.
// It also undoes a Stop.
func (h *hasher) Reset() {
	h.Stop()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.h, h.hashed, h.written, h.err, h.stopped = h.newHash(), 0, 0, nil, false
	h.states, h.steps = []State{sha256x2.StateOf(h.h)}, make(map[int]Step)
	h.cond.Broadcast()
}
