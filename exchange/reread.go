package exchange

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// rereadTimeout is how long a retry waits for the origin. SOCI gives up a request after 3 s.
const rereadTimeout = 2 * time.Second

// reread serves a client's retry (retries.go) from the origin, which is asked for no other bytes
// than the client would ask for. If they differ from the stored ones, either response may be the bad
// one, so a third decides. If that differs too, all pieces of the blob are dropped. Nobody is blamed.
type reread struct {
	r        *Reader
	restarts int  // of the pull, when it had the range
	failed   bool // the disk supplies the rest
	decisive bool // the response is the third one
	diverged bool // the client has got bytes that the disk does not have

	body   io.ReadCloser // nil until the first Read; closed when ctx ends
	ctx    context.Context
	cancel context.CancelFunc
}

// watchForRetry gives a new reader of a part its rangeLog, and a reread if the part is a retry.
func (r *Reader) watchForRetry() {
	p := r.pull
	if !r.part {
		return
	}
	r.x.rangeLogs.ContainsOrAdd(p.digest, &rangeLog{})
	r.log, _ = r.x.rangeLogs.Get(p.digest)
	if r.log == nil || r.origin.Zero() || p.offers.haveVerifiedCopy() {
		return
	}
	// containerd 2 requests the rest of a layer from byte 0 and from later offsets, and hangs up
	// when it has its part of each response. So the node may have sent a later part already, but
	// the client has not read it. Such a client cannot find a wrong byte before the node has all
	// pieces, and then the node checks the digest itself.
	if r.end == r.size && p.requestedWhole.Load() {
		isNewPart := r.log.noteRest(r.start)
		if isNewPart {
			return
		}
	}
	restarts, stored := p.state.storesUnverified(r.start, r.end)
	run := byteRun{r.start, r.end}
	if !r.log.isRetry(run, r.size) || !stored || r.x.failedRereads.has(r.origin.Registry) {
		return
	}
	_, underWay := r.log.rereads.LoadOrStore(run, true)
	if underWay {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.reread = &reread{r: r, restarts: restarts, ctx: ctx, cancel: sync.OnceFunc(func() {
		cancel()
		r.log.rereads.Delete(run)
	})}
}

// logDelivered notes that the reader delivers its next n bytes from the pull's pieces.
func (r *Reader) logDelivered(n int64) {
	switch {
	case n == 0 || r.log == nil || r.pieceStore.refusal() != nil:
	case r.pull.offers.haveVerifiedCopy(): // compare.go checks the pieces at no cost to the origin
		r.log.noteConfirmed(byteRun{r.off, r.off + n})
	default:
		r.log.noteDelivered(byteRun{r.start, r.end}, r.off+n)
	}
}

// next reads the reader's next bytes into b. If the origin fails, the disk supplies the rest.
func (rr *reread) next(b []byte) (int, error) {
	r := rr.r
	r.report()
	began := time.Now()
	n, _, err := r.x.originReads.readPaced(rr.ctx, r.pull, swarm.Unverified, rr, b)
	if err != nil {
		return rr.fallBack(b, err)
	}
	same, known := rr.compare(b[:n])
	switch {
	case same:
		r.log.noteConfirmed(byteRun{r.off, r.off + int64(n)})
	case known && !rr.decisive:
		_ = rr.body.Close()
		rr.body = nil
		rr.decisive = true
		return rr.next(b)
	case known:
		rr.disprove()
	}
	rr.diverged = !same
	r.delivery.Add(originSupplier(swarm.Unverified), int64(n), time.Since(began))
	r.reported += int64(n)
	return n, nil
}

// fallBack lets the reader go on with stored pieces, unless they are known to differ.
func (rr *reread) fallBack(b []byte, cause error) (int, error) {
	r := rr.r
	rr.cancel()
	if isClosed(r.closed) {
		return 0, ErrReaderClosed
	}
	log.Infow("cannot read a repeated range from the origin", "blob", r.pull.digest, "err", cause)
	if rr.diverged {
		return 0, fmt.Errorf("read %s: %w", r.pull.digest, ErrRestarted)
	}
	r.x.failedRereads.add(r.origin.Registry)
	rr.failed = true
	r.restarts = rr.restarts
	r.x.post(r.reading())
	return r.readPieces(b)
}

// Read reads from the origin within rereadTimeout. The first call sends the request.
func (rr *reread) Read(b []byte) (int, error) {
	defer time.AfterFunc(rereadTimeout, rr.cancel).Stop()
	if rr.body == nil {
		if err := rr.open(); err != nil {
			return 0, err
		}
	}
	return rr.body.Read(b)
}

// open requests the retried bytes, and tells the core that the reader needs no more pieces.
func (rr *reread) open() error {
	r, rs := rr.r, rr.r.x.originReads
	r.x.post(swarm.Reading{Digest: r.pull.digest, Reader: r.id, Off: r.end, End: r.end})
	authorization, err := rs.mayRead(rr.ctx, r.pull, r.origin)
	if err != nil {
		return err
	}
	q := OriginRequest{Ref: r.origin, Authorization: authorization, Off: r.off, N: r.end - r.off, RegistryFirst: rr.decisive}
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
// known is false if the pieces are gone.
func (rr *reread) compare(sent []byte) (same, known bool) {
	r, p := rr.r, rr.r.pull
	file, _ := p.state.fileSince(rr.restarts, r.losses)
	if file == nil || rr.diverged {
		return false, false
	}
	stored := make([]byte, len(sent))
	_, err := file.ReadAt(stored, r.off)
	if err != nil || !p.state.isCurrent(rr.restarts) {
		return false, false
	}
	return bytes.Equal(stored, sent), true
}

// disprove returns once the core knows that the pieces are wrong, so that no later range gets them.
func (rr *reread) disprove() {
	r, p := rr.r, rr.r.pull
	log.Warnw("repeated range differs from the stored one", "blob", p.digest, "origin", r.origin.Registry, "offset", r.off)
	r.x.post(pullEvent{swarm.Disproved{Digest: p.digest}, p})
	r.x.askCore(rr.ctx, func(*swarm.Core) bool { return true })
}
