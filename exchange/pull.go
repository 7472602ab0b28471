package exchange

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/fetchqueue"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/internal/blobid"
)

// pull is one blob on its way into the store. All clients that want the blob share it. It
// starts when the first client or the core asks for the digest, and ends when the blob is stored
// or given up.
//
// Its parts have locks of their own, and only their methods change them.
type pull struct {
	digest   digest.Digest // the name in the store
	id       digest.Digest
	started  time.Time
	previous *pull         // an earlier pull of the digest, if its partial blob is still open
	left     chan struct{} // closed when this pull is no longer the active one for its digest
	finished chan struct{} // closed when the pull's own partial blob is closed
	finish   sync.Once

	state     *blobState  // what is here of the blob
	tasks     taskQueue   // opens, verifies, resets and closes the blob in the order the core asked for
	users     users       // for whom the pull stays open
	origins   origins     // where the blob can be read
	mirrors   *mirrorUse  // whether it is read through the host's mirrors
	runs      originRuns  // the responses of the origin that are being read
	attesters attesters   // whose signed hashes are accepted
	unsized   unsizedRead // progress of reading a blob of unknown size
	offers    offers      // what peers have of the blob
	transfers pullTransfers
	bytesIn   account
	trace     *tracing.Blob // nil without traces

	// For leftovers.go.
	dropping  sync.Mutex // held while stale pieces are dropped
	sizedUp   sync.Once  // sets oversized
	oversized bool

	// requestedWhole is true if a client has requested the whole blob before any client had read a part
	// of it (rangelog.go).
	requestedWhole atomic.Bool

	public        atomic.Bool               // see public.go
	originAsked   atomic.Pointer[time.Time] // when the origin was first asked (waits.go)
	loggedReasons atomic.Uint32             // a bit for each swarm.Reason (reasons.go)
	limitedSeeds  sync.Map                  // by peer.ID: seeds that have reported a rate limit (limitedseed.go)
}

func newPull(d digest.Digest, previous *pull) *pull {
	p := &pull{
		digest: d, id: blobid.Of(d), previous: previous, left: make(chan struct{}), finished: make(chan struct{}), started: time.Now(),
		users: users{refs: 1}, mirrors: newMirrorUse(), origins: origins{firstFailure: make(chan struct{})},
	}
	p.state = newBlobState(d, &p.users, p.left)
	return p
}

// pulls is the table of all pulls, by the ids of their blobs.
type pulls struct {
	mu      sync.Mutex
	active  map[digest.Digest]*pull
	closing map[digest.Digest]*pull // ended, and closing their partial blobs
	stopped bool
	traces  *tracing.Tracer
	queue   *fetchqueue.Queue // is told when pulls start and end, by their ids
}

func newPulls() pulls {
	return pulls{active: make(map[digest.Digest]*pull), closing: make(map[digest.Digest]*pull), queue: fetchqueue.New()}
}

// get returns the pull of the blob with a name or an id, nil if there is none.
func (t *pulls) get(d digest.Digest) *pull {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.active[blobid.Of(d)]
}

// getOrStart returns the pull of a digest, starting it if there is none; nil after stop.
func (t *pulls) getOrStart(d digest.Digest) *pull {
	t.mu.Lock()
	defer t.mu.Unlock()
	id := blobid.Of(d)
	p := t.active[id]
	if p == nil && !t.stopped {
		p = newPull(d, t.closing[id])
		p.trace = t.traces.Blob(contentOf(d))
		t.active[id] = p
		t.queue.Started(id)
	}
	return p
}

// lasts reports whether a pull is still going on. It returns false if the pull has failed or
// ended, even if the table still has it.
func (t *pulls) lasts(p *pull) bool {
	return t.get(p.digest) == p && !p.state.hasFailed()
}

func (t *pulls) list() []*pull {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]*pull, 0, len(t.active))
	for _, p := range t.active {
		all = append(all, p)
	}
	return all
}

// stop makes sure that no new pull starts, and returns those that exist. The caller has to end
// them.
func (t *pulls) stop() []*pull {
	t.mu.Lock()
	t.stopped = true
	t.mu.Unlock()
	return t.list()
}

// beginClosing moves a pull that has ended from the active ones to those that are closing. It
// returns false if the pull was not active.
func (t *pulls) beginClosing(p *pull) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.leave(p) {
		return false
	}
	t.closing[p.id] = p
	return true
}

// leave removes a pull from the active ones, and returns false if it is not there. The caller
// holds t.mu.
func (t *pulls) leave(p *pull) bool {
	if t.active[p.id] != p {
		return false
	}
	delete(t.active, p.id)
	close(p.left)
	t.queue.Ended(p.id)
	return true
}

// giveUp ends a pull that the core has given up.
func (x *Exchange) giveUp(a swarm.GiveUp) {
	p := x.pulls.get(a.Digest)
	if p == nil {
		return
	}
	err := p.giveUpError(a.Reason)
	if a.Reason != swarm.GaveUpAbandoned {
		log.Warnw("blob given up", "blob", a.Digest, "origin", p.origins.responsible().Registry, "err", err)
	}
	x.endPull(p, err)
}

// giveUpError returns the error for the readers of a pull that the core gives up.
func (p *pull) giveUpError(r swarm.GiveUpReason) error {
	switch r {
	case swarm.GaveUpCorrupt:
		if store.IsFile(p.digest) {
			return fmt.Errorf("%s: %w", p.digest, ErrSealed)
		}
		return &CorruptOriginError{Digest: p.digest, Origin: p.origins.responsible()}
	case swarm.GaveUpStore:
		if err := p.state.storeFailure(); err != nil {
			return err
		}
		fallthrough // the pull could have gone on, but the core knew of no reader
	case swarm.GaveUpAbandoned:
		return fmt.Errorf("%s: %w", contentOf(p.digest), ErrAbandoned)
	}
	if err := p.origins.lastError(); err != nil {
		return err
	}
	return fmt.Errorf("%s: %w", contentOf(p.digest), ErrNoProvider)
}

// endPull fails the readers of a pull, cancels its transfers, and closes its partial blob in
// the background. What is on disk stays for peers and the next pull.
func (x *Exchange) endPull(p *pull, err error) {
	if !x.pulls.beginClosing(p) {
		return
	}
	x.transfers.endPull(p)
	p.state.end(err)
	p.origins.dropCredentials()
	p.tasks.add(x.workers.startCleanup, func() {
		p.transfers.running.Wait()
		x.keepPartial(p)
		x.pulls.finish(p)
	})
}

// finish removes a pull from the table of pulls. Further calls do nothing. From then on, requests
// for its digest go to the store.
func (t *pulls) finish(p *pull) {
	p.finish.Do(func() {
		p.endTrace()
		t.mu.Lock()
		t.leave(p)
		if t.closing[p.id] == p {
			delete(t.closing, p.id)
		}
		t.mu.Unlock()
		p.state.closePieceStore()
		close(p.finished)
		p.release()
	})
}

// release notes that one user of a pull has gone. After the last one, it closes the pull's
// files.
func (p *pull) release() {
	if p.users.release() {
		p.state.closeFiles()
	}
}

// traceOf returns the trace of the blob's fetch, nil if there is none.
func (t *pulls) traceOf(d digest.Digest) *tracing.Blob {
	if p := t.get(d); p != nil {
		return p.trace
	}
	return nil
}

// endTrace ends the trace of a pull that has finished.
func (p *pull) endTrace() {
	size, err := p.state.outcome()
	p.trace.End(size, p.bytesIn.origin.Load(), err != nil && !errors.Is(err, ErrAbandoned) && !errors.Is(err, ErrClosed))
}
