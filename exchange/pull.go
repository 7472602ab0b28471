package exchange

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/opencontainers/go-digest"
)

// pull is one blob on its way into the store. All clients that want the blob share it. It
// starts when the first client or the core asks for the digest, and ends when the blob is stored
// or given up.
//
// Its parts have locks of their own, and only their methods change them. What is here of the blob
// is one state under one lock, mu, because its fields have to agree whenever mu is free:
//   - all pieces in pieces.have can be read from the keeper
//   - arrivals has only pieces that are missing
//   - whoever has changed something that others wait for has called signal
//
// The lock is never held during I/O. Whoever writes pieces therefore compares restarts before and
// after.
type pull struct {
	digest   digest.Digest
	started  time.Time
	previous *pull         // the last pull of the digest, if its partial blob is still open
	left     chan struct{} // closed when the table of pulls has another one for the digest, or none
	finished chan struct{} // closed when the pull's own partial blob is closed
	finish   sync.Once

	users     users       // for whom the pull stays open
	origins   origins     // where the blob can be read
	runs      originRuns  // what is being read there
	attesters attesters   // whose signed hashes are accepted
	unsized   unsizedRead // progress of reading a blob of unknown size
	offers    offers      // what peers have of the blob
	transfers pullTransfers
	bytesIn   account
	trace     *tracing.Blob // nil without traces

	originAsked   atomic.Pointer[time.Time] // for the first time (waits.go)
	loggedReasons atomic.Uint32             // a bit for each swarm.Reason (reasons.go)

	mu       sync.Mutex    // guards the fields below
	changed  chan struct{} // closed and replaced by signal
	phase    phase
	err      error // why it failed
	flowing  bool  // bytes have come, or the origin has answered that they will
	restarts int   // counts how often all pieces were dropped
	doubted  bool  // the blob has failed its digest check before: see readable
	pieces   pieces
	arrivals map[swarm.PieceIndex]*arrival // pieces of which some blocks are here (arrival.go)
	disk     diskBlob                      // (storage.go)
	keeper   pieceKeeper                   // takes pieces, and gives them to readers (storage.go)
}

// phase is how far a pull is, as its readers see it.
type phase uint8

const (
	opening  phase = iota // there is no room for pieces yet
	filling               // pieces come
	verified              // the blob matches its digest: all of it may be read
	failed
)

// pieces says which pieces of a blob are here.
type pieces struct {
	size   int64 // of the blob in bytes; -1 while unknown
	layout swarm.Layout
	have   swarm.Bitmap
	count  int        // of have
	from   []Supplier // of each piece of the blob
}

func newPieces(size int64, have swarm.Bitmap) pieces {
	l := swarm.LayoutOf(size)
	p := pieces{size: size, layout: l, have: have, count: have.Count(), from: make([]Supplier, l.Pieces())}
	for i := range p.from {
		if have.Has(swarm.PieceIndex(i)) {
			p.from[i].Source = fromDisk
		}
	}
	return p
}

func (p *pieces) add(i swarm.PieceIndex, from Supplier) {
	p.have.Set(i)
	p.from[i] = from
	p.count++
}

// remove returns false if piece i was not here.
func (p *pieces) remove(i swarm.PieceIndex) bool {
	if !p.have.Has(i) {
		return false
	}
	p.have.Clear(i)
	p.count--
	return true
}

// bytes returns how many bytes are here. While pieces are missing, the number may be too high by
// less than a piece, since the last piece may be shorter than the others.
func (p *pieces) bytes() int64 { return max(0, min(int64(p.count)*p.layout.PieceSize, p.size)) }

func newPull(d digest.Digest, previous *pull) *pull {
	p := &pull{
		digest: d, previous: previous, left: make(chan struct{}), finished: make(chan struct{}), started: time.Now(),
		changed: make(chan struct{}), arrivals: make(map[swarm.PieceIndex]*arrival),
		pieces: pieces{size: -1},
		disk:   diskBlob{openSize: -1, writes: make(map[swarm.PieceIndex]chan struct{})},
		users:  users{refs: 1}, origins: origins{firstFailure: make(chan struct{})},
	}
	p.keeper = onDisk{p}
	return p
}

// addPiece notes that piece i is here, what attests it, and who has sent it. The caller holds p.mu.
func (p *pull) addPiece(i swarm.PieceIndex, att wire.Attestation, from Supplier) {
	p.pieces.add(i, from)
	if a := p.arrivals[i]; a != nil {
		a.here, a.att = a.n, att
		delete(p.arrivals, i)
		a.signal()
	}
	p.flowing = true
	p.signal()
}

// signal wakes all who wait for a change. The caller holds p.mu.
func (p *pull) signal() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// await waits until done returns true. It calls done now and after each change, while it holds
// p.mu. It returns false if stop is closed first.
func (p *pull) await(stop <-chan struct{}, done func() bool) bool {
	for {
		p.mu.Lock()
		ok, changed := done(), p.changed
		p.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-changed:
		case <-stop:
			return false
		}
	}
}

// layout returns the size of the blob, -1 while it is unknown, and how the blob is divided into
// pieces.
func (p *pull) layout() (size int64, l swarm.Layout) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pieces.size, p.pieces.layout
}

// fail ends the pull for its readers, who get err. The caller holds p.mu, and calls signal.
func (p *pull) fail(err error) {
	p.phase, p.err = failed, err
	p.users.close()
}

// restart makes whatever is being written or read of the blob worthless. The caller holds p.mu, and
// calls signal.
func (p *pull) restart() {
	p.restarts++
	for _, a := range p.arrivals {
		a.drop()
	}
}

// isCurrent reports whether a piece is still of use. restarts is the value that p.restarts had
// when the piece was asked for. isCurrent returns false if all pieces were dropped since then, or
// if the pull has failed.
func (p *pull) isCurrent(restarts int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.restarts == restarts && p.phase != failed
}

// pulls is the table of all pulls, by digest.
type pulls struct {
	mu      sync.Mutex
	active  map[digest.Digest]*pull
	closing map[digest.Digest]*pull // ended, and closing their partial blobs
	stopped bool
	traces  *tracing.Tracer
}

func newPulls() pulls {
	return pulls{active: make(map[digest.Digest]*pull), closing: make(map[digest.Digest]*pull)}
}

// get returns the pull of a digest, nil if there is none.
func (t *pulls) get(d digest.Digest) *pull {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.active[d]
}

// getOrStart returns the pull of a digest, starting it if there is none; nil after stop.
func (t *pulls) getOrStart(d digest.Digest) *pull {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.active[d]
	if p == nil && !t.stopped {
		p = newPull(d, t.closing[d])
		p.trace = t.traces.Blob(d)
		t.active[d] = p
	}
	return p
}

// lasts reports whether a pull is still going on. It returns false if the pull has failed or
// ended, even if the table still has it.
func (t *pulls) lasts(p *pull) bool {
	if t.get(p.digest) != p {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.phase != failed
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
	t.closing[p.digest] = p
	return true
}

// leave removes a pull from the active ones, and returns false if it is not there. The caller
// holds t.mu.
func (t *pulls) leave(p *pull) bool {
	if t.active[p.digest] != p {
		return false
	}
	delete(t.active, p.digest)
	close(p.left)
	return true
}

func (t *pulls) remove(p *pull) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leave(p)
	if t.closing[p.digest] == p {
		delete(t.closing, p.digest)
	}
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
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.disk.err != nil {
			return p.disk.err
		}
		fallthrough // the pull could have gone on, but the core knew of no reader
	case swarm.GaveUpAbandoned:
		return fmt.Errorf("%s: %w", p.digest, ErrAbandoned)
	}
	if err := p.origins.lastError(); err != nil {
		return err
	}
	return fmt.Errorf("%s: %w", p.digest, ErrNoProvider)
}

// endPull fails the readers of a pull, cancels its transfers, and closes its partial blob in
// the background. What is on disk stays for peers and the next pull.
func (x *Exchange) endPull(p *pull, err error) {
	if !x.pulls.beginClosing(p) {
		return
	}
	x.transfers.endPull(p)
	p.mu.Lock()
	if p.phase != verified {
		p.fail(err)
		p.restart()
	}
	p.signal()
	p.mu.Unlock()
	p.origins.dropCredentials()
	p.disk.tasks.add(x.workers.startCleanup, func() {
		p.transfers.running.Wait()
		x.keepPartial(p)
		x.finishPull(p)
	})
}

// finishPull removes a pull from the table of pulls. Further calls do nothing. From then
// on the store alone answers for its digest.
func (x *Exchange) finishPull(p *pull) {
	p.finish.Do(func() {
		p.endTrace()
		x.pulls.remove(p)
		p.mu.Lock()
		p.keeper.close()
		p.mu.Unlock()
		close(p.finished)
		p.release()
	})
}

// release notes that one user of a pull has gone. After the last one, it closes the pull's
// files.
func (p *pull) release() {
	if !p.users.release() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disk.closeFile()
	if p.disk.complete != nil {
		_ = p.disk.complete.Close()
		p.disk.complete = nil
	}
}

// traceOf returns the record of the blob's fetch, nil if there is none.
func (x *Exchange) traceOf(d digest.Digest) *tracing.Blob {
	if p := x.pulls.get(d); p != nil {
		return p.trace
	}
	return nil
}

// endTrace ends the record of a pull that has finished.
func (p *pull) endTrace() {
	p.mu.Lock()
	size, err := p.pieces.size, p.err
	p.mu.Unlock()
	p.trace.End(size, p.bytesIn.origin.Load(), err != nil && !errors.Is(err, ErrAbandoned) && !errors.Is(err, ErrClosed))
}
