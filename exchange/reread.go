package exchange

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

const (
	// rereadTimeout is how long a client waits for the origin to send bytes that the mesh has.
	// SOCI gives up a request after 3 s.
	rereadTimeout = 2 * time.Second
	// lateRereadTimeout is how long the node then waits for them without the client.
	lateRereadTimeout = 30 * time.Second
)

// reread serves repeated bytes (rangelog.go) from the origin, which is asked for no other bytes
// than the client would ask for. If they differ from the stored ones, either response may be the
// bad one, so a third decides. If that differs too, all pieces of the blob are dropped. Nobody is
// blamed.
type reread struct {
	r        *Reader
	end      int64         // of the bytes that are read again
	timeout  time.Duration // for each Read
	decisive bool          // the response is the third one
	diverged bool          // the stored bytes have proved wrong

	body   io.ReadCloser // nil until the first Read; closed when ctx ends
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// newReread returns a reread of the bytes from the reader's offset up to end. It ends when the
// reader is closed, or the exchange stops.
func (r *Reader) newReread(end int64, timeout time.Duration) *reread {
	rr := &reread{r: r, end: end, timeout: timeout}
	rr.ctx, rr.cancel = context.WithCancelCause(context.Background())
	go func() {
		defer rr.cancel(nil)
		select {
		case <-r.closed:
		case <-r.x.ended:
		case <-rr.ctx.Done():
		}
	}()
	return rr
}

// readOrReread reads the reader's next bytes, which are ready. Repeated ones come from the origin.
func (r *Reader) readOrReread(b []byte) (int, error) {
	repeat := r.nextRepeat()
	_, originLate := r.x.lateOrigins.Load(r.origin.Registry)
	switch {
	case repeat.IsEmpty() || originLate:
	case repeat.Off == r.off:
		r.reread = r.newReread(repeat.End, rereadTimeout)
		return r.reread.next(b)
	default:
		b = b[:min(int64(len(b)), repeat.Off-r.off)]
	}
	n, err := r.pieceStore.read(r, b[:min(int64(len(b)), r.ready-r.off)])
	if err != errMoved {
		r.logDelivered(int64(n))
	}
	return n, err
}

// next reads the client's next bytes into b. If the origin fails, the mesh supplies the rest.
func (rr *reread) next(b []byte) (int, error) {
	r := rr.r
	r.report()
	began := time.Now()
	n, err := rr.readAndCompare(b)
	if err != nil {
		return rr.fallBack(b, err)
	}
	r.delivery.Add(originSupplier(swarm.Unverified), int64(n), time.Since(began))
	r.reported += int64(n)
	if r.off+int64(n) == rr.end {
		rr.cancel(nil)
		r.reread = nil
	}
	return n, nil
}

// readAndCompare reads the bytes at the reader's offset from the origin. It confirms or disproves
// the stored ones, if the disk has them.
func (rr *reread) readAndCompare(b []byte) (int, error) {
	r := rr.r
	b = b[:min(int64(len(b)), rr.end-r.off)]
	n, _, err := r.x.originReads.readPaced(rr.ctx, r.pull, r.origin, swarm.Unverified, rr, b)
	if err != nil {
		return 0, err
	}
	same, known := rr.compare(b[:n])
	switch {
	case same:
		r.log.noteConfirmed(r.nextBytes(int64(n)))
	case known && !rr.decisive:
		_ = rr.body.Close()
		rr.body = nil
		rr.decisive = true
		rr.end = r.end // the pieces for the rest may be about to go
		return rr.readAndCompare(b)
	case known:
		rr.disprove()
	}
	return n, nil
}

// fallBack lets the reader go on with the pieces of the mesh.
func (rr *reread) fallBack(b []byte, cause error) (int, error) {
	r := rr.r
	rr.cancel(nil)
	r.reread, r.repeats = nil, nil
	if isClosed(r.closed) {
		return 0, ErrReaderClosed
	}
	log.Infow("cannot read a repeated range from the origin", "blob", r.pull.digest, "err", cause)
	if context.Cause(rr.ctx) == context.DeadlineExceeded {
		r.rereadLater(rr.end)
	}
	r.x.post(r.reading())
	return r.readPieces(b)
}

// rereadLater compares the bytes from the reader's offset up to end in the background, so that a
// slow origin corrects the client's next try. Meanwhile no other client waits for that origin.
func (r *Reader) rereadLater(end int64) {
	x, registry := r.x, r.origin.Registry
	if _, underWay := x.lateOrigins.LoadOrStore(registry, true); underWay {
		return
	}
	r.pull.users.retain()
	later := &Reader{
		x: x, pull: r.pull, size: r.size, start: r.off, off: r.off, end: end, closed: make(chan struct{}),
		pieceStore: r.pieceStore, restarts: r.restarts, losses: r.losses, origin: r.origin, log: r.log,
	}
	later.register()
	finish := func() {
		_ = later.Close()
		later.pull.release()
		x.lateOrigins.Delete(registry)
	}
	started := x.workers.start(func() {
		defer finish()
		rr, buf := later.newReread(end, lateRereadTimeout), make([]byte, copySize)
		for later.off < end && !rr.diverged {
			n, err := rr.readAndCompare(buf)
			if err != nil {
				return
			}
			later.off += int64(n)
		}
	})
	if !started {
		finish()
	}
}

// Read reads from the origin within the timeout. The first call sends the request.
func (rr *reread) Read(b []byte) (int, error) {
	defer time.AfterFunc(rr.timeout, func() { rr.cancel(context.DeadlineExceeded) }).Stop()
	if rr.body == nil {
		if err := rr.open(); err != nil {
			return 0, err
		}
	}
	return rr.body.Read(b)
}

// open requests the repeated bytes, and tells the core that the reader needs no pieces for them.
func (rr *reread) open() error {
	r, rs := rr.r, rr.r.x.originReads
	behind := r.reading()
	behind.Off = rr.end
	r.x.post(behind)
	authorization, err := rs.mayRead(rr.ctx, r.pull, r.origin)
	if err != nil {
		return err
	}
	q := OriginRequest{Ref: r.origin, Authorization: authorization, Off: r.off, N: rr.end - r.off, RegistryFirst: rr.decisive}
	body, err := rs.request(rr.ctx, r.pull, q, true)
	if err != nil {
		return err
	}
	body.ReadCloser = closeOnce(body.ReadCloser)
	context.AfterFunc(rr.ctx, func() { _ = body.Close() })
	if !body.Ranged || body.Offset != r.off || body.Size != r.size {
		return fmt.Errorf("asked from byte %d of %d, origin sends another range", r.off, r.size)
	}
	rr.body = body
	return nil
}

// compare reports whether the disk has the bytes that the origin has sent for the reader's offset.
// known is false if the disk lacks their pieces.
func (rr *reread) compare(sent []byte) (same, known bool) {
	r, p := rr.r, rr.r.pull
	file, current := p.state.fileSince(r.restarts, r.losses)
	if file == nil || !current || rr.diverged {
		return false, false
	}
	stored := make([]byte, len(sent))
	_, err := file.ReadAt(stored, r.off)
	if err != nil || !p.state.isCurrent(r.restarts) {
		return false, false
	}
	return bytes.Equal(stored, sent), true
}

// disprove returns once the core knows that the pieces are wrong, so that no later range gets them.
func (rr *reread) disprove() {
	r, p := rr.r, rr.r.pull
	rr.diverged = true
	log.Warnw("repeated range differs from the stored one", "blob", p.digest, "origin", r.origin.Registry, "offset", r.off)
	r.x.post(pullEvent{swarm.Disproved{Digest: p.digest}, p})
	r.x.askCore(rr.ctx, func(*swarm.Core) bool { return true })
}
