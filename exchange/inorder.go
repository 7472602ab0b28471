package exchange

import (
	"context"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// The core reads a large blob in runs of pieces, on several connections at a time. Only the first
// run knows the state of the blob's digest, so the pieces of the other runs are hashed twice. That
// is worth it while the origin is the bottleneck. If this host is the bottleneck, a second
// connection adds nothing. A run then leaves its response in the socket until the run before it has
// ended.

const (
	// backlogTime is how long this host counts as the bottleneck after it has delayed a run.
	backlogTime = 20 * time.Millisecond
	// maxTurnWait is how long a run waits at most. It is shorter than the time after which the core
	// suspects that a silent run has stalled.
	maxTurnWait = time.Second
)

// originRuns has the runs that a pull is reading from the origin.
type originRuns struct {
	byEnd sync.Map // *originRun, by the index of the piece after its last one
}

// originRun is a sequence of pieces that come in one response of the origin.
type originRun struct {
	ended chan struct{}

	mu      sync.Mutex // guards the fields below
	waiting bool       // for its turn, or for the hasher to take a piece
	backlog time.Time  // when its pieces last came faster than this host took them
}

// begin notes a run that stops before piece end. The caller calls done when its pieces are stored.
func (rs *originRuns) begin(end swarm.PieceIndex) (r *originRun, done func()) {
	r = &originRun{ended: make(chan struct{})}
	rs.byEnd.Store(end, r)
	return r, func() {
		rs.byEnd.CompareAndDelete(end, r)
		close(r.ended)
	}
}

// awaitTurn is called before run r reads its first piece. It waits for the run that stops before
// that piece, for as long as this host holds that run up.
func (rs *originRuns) awaitTurn(ctx context.Context, r *originRun, first swarm.PieceIndex) {
	found, ok := rs.byEnd.Load(first)
	if !ok {
		return
	}
	before := found.(*originRun)
	r.setWaiting(true)
	defer r.setWaiting(false)
	for timeout := time.After(maxTurnWait); before.isHeld(); {
		select {
		case <-time.After(backlogTime / 4):
			continue
		case <-before.ended:
			r.noteBacklog() // makes the next run wait too, until r has read a few pieces
		case <-timeout:
		case <-ctx.Done():
		}
		return
	}
}

// sendToHasher sends a piece that the run has read to the goroutine that hashes it. It returns
// false if ctx ends first.
func (r *originRun) sendToHasher(ctx context.Context, piece arrivedPiece, to chan<- arrivedPiece) bool {
	if len(to) == cap(to) {
		r.setWaiting(true)
		defer r.setWaiting(false)
		defer r.noteBacklog()
	}
	select {
	case to <- piece:
		return true
	case <-ctx.Done():
		return false
	}
}

func (r *originRun) setWaiting(waiting bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiting = waiting
}

func (r *originRun) noteBacklog() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.backlog = time.Now()
}

// isHeld reports whether the run waits for this host, or has done so a moment ago.
func (r *originRun) isHeld() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.waiting || time.Since(r.backlog) < backlogTime
}
