package exchange

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// rereadTimeout is how long a retry waits for the origin. SOCI gives up a request after 3 s.
const rereadTimeout = 2 * time.Second

// reread serves a client's retry (retries.go) from the origin, which is asked for no other bytes
// than the client would ask for. If they differ from the stored ones, all pieces of the blob are
// dropped. Nobody is blamed, because either response may be the bad one.
type reread struct {
	r        *Reader
	restarts int  // of the pull, when it had the range
	failed   bool // the disk supplies the rest
	diverged bool // the client has got bytes that the disk does not have

	body   io.Reader // nil until the first Read; closed when ctx ends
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
	restarts, stored := p.state.storesUnverified(r.start, r.end)
	if r.log.isRetry(byteRun{r.start, r.end}, r.size) && stored {
		ctx, cancel := context.WithCancel(context.Background())
		r.reread = &reread{r: r, restarts: restarts, ctx: ctx, cancel: cancel}
	}
}

// logDelivered notes that the reader delivers its next n bytes from the pull's pieces.
func (r *Reader) logDelivered(n int64) {
	switch {
	case n == 0 || r.log == nil || r.keeper.refusal() != nil:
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
	r.delivery.Add(originSupplier(swarm.Unverified), int64(n), time.Since(began))
	r.reported += int64(n)
	rr.diverged = rr.diverged || !rr.compare(b[:n])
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
	r.log.noteFailure()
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
	q := OriginRequest{Ref: r.origin, Authorization: authorization, Off: r.start, N: r.end - r.start}
	body, err := rs.request(rr.ctx, r.pull, q, true)
	if err != nil {
		return err
	}
	context.AfterFunc(rr.ctx, func() { _ = body.Close() })
	if !body.Ranged || body.Offset != r.start || body.Size != r.size {
		return fmt.Errorf("asked from byte %d of %d, origin sends another range", r.start, r.size)
	}
	rr.body = body
	return nil
}

// compare reports whether the disk has the bytes that the origin has sent for the reader's offset.
// If it has others, compare returns once the core knows, so that the next range does not get them.
func (rr *reread) compare(sent []byte) bool {
	r, p := rr.r, rr.r.pull
	file, _ := p.state.fileSince(rr.restarts, r.losses)
	if file == nil {
		return false
	}
	stored := make([]byte, len(sent))
	_, err := file.ReadAt(stored, r.off)
	if err != nil || !p.state.isCurrent(rr.restarts) {
		return false
	}
	if bytes.Equal(stored, sent) {
		r.log.noteConfirmed(byteRun{r.off, r.off + int64(len(sent))})
		return true
	}
	log.Warnw("repeated range differs from the stored one", "blob", p.digest, "origin", r.origin.Registry, "offset", r.off)
	r.x.post(pullEvent{swarm.Disproved{Digest: p.digest}, p})
	r.x.askCore(rr.ctx, func(*swarm.Core) bool { return true })
	return false
}
