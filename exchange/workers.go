package exchange

import (
	"context"
	"errors"
	"sync"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
)

// workers are the goroutines that Run waits for before it returns.
type workers struct {
	mu      sync.Mutex
	stopped bool
	running sync.WaitGroup
}

// start runs f in a goroutine. After stop it runs nothing and returns false.
func (w *workers) start(f func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		return false
	}
	w.running.Go(f)
	return true
}

// startCleanup runs f in a goroutine, even after stop. The caller makes sure that wait has not
// returned: it is a worker itself, or runs before wait is called.
func (w *workers) startCleanup(f func()) bool {
	w.running.Go(f)
	return true
}

func (w *workers) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
}

func (w *workers) wait() { w.running.Wait() }

// taskQueue runs functions one after another, in the order given, in a goroutine that exists while
// there is work.
type taskQueue struct {
	mu      sync.Mutex
	tasks   []func()
	running bool
}

// add runs f after the functions that were added before it. If no goroutine is running, add calls
// start to start one. If start returns false, f is dropped.
func (q *taskQueue) add(start func(func()) bool, f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.tasks = append(q.tasks, f)
	if q.running {
		return
	}
	if q.running = start(q.run); !q.running {
		q.tasks = nil
	}
}

func (q *taskQueue) run() {
	for {
		q.mu.Lock()
		if len(q.tasks) == 0 {
			q.running = false
			q.mu.Unlock()
			return
		}
		f := q.tasks[0]
		q.tasks = q.tasks[1:]
		q.mu.Unlock()
		f()
	}
}

// errCancelled is the cause with which the context of a transfer ends when the core cancels the
// transfer, or when the transfer's pull ends.
var errCancelled = errors.New("cancelled")

// transfers has the running requests to peers and to the origin, so that the core can cancel them,
// also after their blob is complete and its pull has finished.
type transfers struct {
	workers *workers

	mu    sync.Mutex
	byKey map[any]transfer // by pieceRequest, or by the number of an origin fetch
}

type transfer struct {
	pull   *pull
	cancel context.CancelCauseFunc
}

// pieceRequest is the key of a request for a piece.
type pieceRequest struct {
	from   swarm.PeerID
	digest digest.Digest
	piece  swarm.PieceIndex
}

// pullTransfers is the part of a pull that counts its transfers.
type pullTransfers struct {
	running sync.WaitGroup
	ended   bool // no new ones start; transfers.mu guards it
}

// start runs f, which does a transfer, in a goroutine. If a transfer with the same key is running,
// start cancels that one first. f has to call done when its work is finished.
func (t *transfers) start(ctx context.Context, p *pull, key any, f func(ctx context.Context, cancel context.CancelCauseFunc)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.transfers.ended {
		return
	}
	if earlier, ok := t.byKey[key]; ok {
		earlier.cancel(errCancelled)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	t.byKey[key] = transfer{p, cancel}
	p.transfers.running.Add(1)
	started := t.workers.start(func() {
		defer p.transfers.running.Done()
		defer cancel(nil)
		f(ctx, cancel)
	})
	if !started {
		p.transfers.running.Done()
		cancel(ErrClosed)
	}
}

// done removes a transfer and returns why its context ended, nil if it has not. Call it before
// posting the transfer's result, because the core may then start another one with the same key.
func (t *transfers) done(ctx context.Context, key any) error {
	cause := context.Cause(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	if !errors.Is(cause, errCancelled) { // else the entry may be another transfer's
		delete(t.byKey, key)
	}
	return cause
}

func (t *transfers) cancel(key any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if running, ok := t.byKey[key]; ok {
		running.cancel(errCancelled)
		delete(t.byKey, key)
	}
}

// endPull cancels all transfers of a pull. No new ones start after it.
func (t *transfers) endPull(p *pull) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p.transfers.ended = true
	for key, running := range t.byKey {
		if running.pull == p {
			running.cancel(errCancelled)
			delete(t.byKey, key)
		}
	}
}
