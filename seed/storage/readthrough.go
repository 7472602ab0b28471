package storage

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
)

const (
	openTimeout = 10 * time.Second // until the bucket begins to answer
	presentTTL  = 10 * time.Minute // how long the outline of a blob is cached
	absentTTL   = 30 * time.Second // how long it is cached that the bucket lacks a blob
	maxReading  = 64 << 20         // bytes of pieces in memory, over all reads
)

// streamer is implemented by the objects of a Bucket, to read a long range in one request.
type streamer interface {
	// Stream opens n bytes, starting at off. Reading ends with ctx.
	Stream(ctx context.Context, off, n int64) (io.ReadCloser, error)
}

// Origin returns an Origin that reads blobs from the bucket, and from next if the bucket lacks
// them or fails.
func (t *Tier) Origin(next exchange.Origin) exchange.Origin {
	return &readThrough{Origin: next, tier: t, memory: semaphore.NewWeighted(maxReading)}
}

// readThrough is the exchange.Origin that Tier.Origin returns.
type readThrough struct {
	exchange.Origin
	tier   *Tier
	memory *semaphore.Weighted // keeps the pieces in memory below maxReading
}

// Blob implements exchange.Origin.
func (o *readThrough) Blob(ctx context.Context, q exchange.OriginRequest) (exchange.OriginBody, error) {
	name, err := store.Scoped(q.Ref.Registry, q.Digest)
	if err != nil { // files without a digest are not in the bucket
		return o.Origin.Blob(ctx, q)
	}
	for _, c := range o.tier.readableCopies(name, q.Authorization != "") {
		body, err := o.fromBucket(ctx, c, q.Off, q.N)
		if err == nil {
			return body, nil
		}
		if !errors.Is(err, store.ErrNotFound) {
			o.tier.countFallback()
			break
		}
	}
	return o.Origin.Blob(ctx, q)
}

// countFallback adds one to Sums.Instead: a read went to the registry because the bucket failed.
func (t *Tier) countFallback() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sums.Instead++
}

// errPaused means that the bucket failed recently and gets no requests for now.
var errPaused = errors.New("bucket paused after a failure")

// fromBucket opens a range of a blob in the bucket. It returns store.ErrNotFound if the bucket
// lacks the blob, or if the range does not begin at the start of a piece.
func (o *readThrough) fromBucket(ctx context.Context, c blobCopy, off, n int64) (exchange.OriginBody, error) {
	var none exchange.OriginBody
	obj, err := o.tier.lookup(ctx, c)
	if err != nil {
		return none, err
	}
	outline, err := obj.Outline()
	if err != nil {
		return none, err
	}
	size, ps := outline.Size, outline.PieceSize
	end := size
	if n >= 0 {
		end = min(off+n, size)
	}
	if ps != swarm.LayoutOf(size).PieceSize || off%ps != 0 || off >= end {
		return none, store.ErrNotFound
	}
	if !o.tier.countServed(c, end-off, size) {
		return none, store.ErrNotFound
	}
	if err := o.memory.Acquire(ctx, ps); err != nil {
		return none, err
	}
	if err := o.tier.checkPaused(); err != nil { // the reads that held the memory have failed
		o.memory.Release(ps)
		return none, err
	}
	b := &verifiedBody{tier: o.tier, copy: c, outline: outline, off: off, left: end - off, release: func() { o.memory.Release(ps) }}
	if err := b.open(ctx, obj); err != nil {
		b.release()
		if ctx.Err() == nil {
			o.tier.readFailed(c, err)
		}
		return none, err
	}
	return exchange.OriginBody{ReadCloser: b, Size: size, Offset: off, Ranged: off > 0 || n >= 0, Private: c.access == private}, nil
}

// lookup finds a blob in the bucket and caches the result.
func (t *Tier) lookup(ctx context.Context, c blobCopy) (store.Object, error) {
	t.mu.Lock()
	k, ok := t.known.Get(c)
	t.mu.Unlock()
	if ok && time.Now().Before(k.expires) {
		if k.object == nil {
			return nil, store.ErrNotFound
		}
		return k.object, t.checkPaused()
	}
	if err := t.checkPaused(); err != nil {
		return nil, err
	}
	obj, err := t.bucket.Open(ctx, c.nameInBucket())
	k = known{object: obj, served: k.served, expires: time.Now().Add(presentTTL)}
	switch {
	case errors.Is(err, store.ErrNotFound):
		k.object, k.expires = nil, time.Now().Add(absentTTL)
	case err != nil:
		if ctx.Err() == nil {
			t.readFailed(c, err)
		}
		return nil, err
	}
	t.mu.Lock()
	t.known.Add(c, k)
	t.mu.Unlock()
	if err != nil {
		return nil, err
	}
	return obj, nil
}

// checkPaused returns errPaused during the pause after a failure.
func (t *Tier) checkPaused() error {
	if t.read.paused() > 0 {
		return errPaused
	}
	return nil
}

// countServed records that n more bytes of a blob were read from the bucket. It returns false if
// the blob has to come from the registry from now on. That is so if more than twice the blob's
// size was read and the blob is still not complete: then its content does not match its digest,
// although it matches the outline.
func (t *Tier) countServed(c blobCopy, n, size int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	k, ok := t.known.Peek(c)
	if !ok {
		return true
	}
	if k.served += n; k.served > 2*size {
		log.Warnw("blob in the bucket is corrupt, reading it from the registry", "blob", c.nameInBucket())
		k.object, k.corrupt, k.expires = nil, true, time.Now().Add(presentTTL)
		delete(t.written, c.replacement())
	}
	t.known.Add(c, k)
	return k.object != nil
}

// readFailed records that reading a blob from the bucket failed. If the blob is corrupt or
// missing, only this blob comes from the registry from now on. After any other error the whole
// bucket gets no reads for a pause.
func (t *Tier) readFailed(c blobCopy, err error) {
	if !errors.Is(err, store.ErrDigestMismatch) && !errors.Is(err, store.ErrInvalid) && !errors.Is(err, store.ErrNotFound) {
		t.read.failed("read", err)
		return
	}
	log.Warnw("blob in the bucket is corrupt, reading it from the registry", "blob", c.nameInBucket(), "err", err)
	t.mu.Lock()
	defer t.mu.Unlock()
	k, _ := t.known.Peek(c)
	k.object, k.corrupt, k.expires = nil, true, time.Now().Add(presentTTL)
	t.known.Add(c, k)
	delete(t.written, c.replacement())
}

// verifiedBody reads a blob from the bucket piece by piece, and passes on only pieces that match
// the outline. One goroutine may read it, and any other may close it.
type verifiedBody struct {
	tier    *Tier
	copy    blobCopy
	outline store.Outline
	off     int64        // of the next piece
	left    int64        // bytes still to return
	cause   func() error // why the context has ended, nil if it has not
	cancel  context.CancelCauseFunc
	timeout *time.Timer // runs while the bucket has to send something
	src     io.ReadCloser
	buf     []byte
	next    []byte // verified bytes that are still to return
	release func()
}

// open starts to read the range from the bucket, up to the end of the last piece that it touches.
func (b *verifiedBody) open(ctx context.Context, obj store.Object) error {
	ctx, b.cancel = context.WithCancelCause(ctx)
	b.cause = func() error { return context.Cause(ctx) }
	b.timeout = time.AfterFunc(openTimeout, func() { b.cancel(errSlow) })
	defer b.timeout.Stop()
	ps := b.outline.PieceSize
	n := min((b.left+ps-1)/ps*ps, b.outline.Size-b.off)
	var err error
	if s, ok := obj.(streamer); ok {
		b.src, err = s.Stream(ctx, b.off, n)
	} else {
		b.src = io.NopCloser(io.NewSectionReader(obj, b.off, n))
	}
	if err != nil {
		err = b.explain(err)
		b.cancel(nil)
		return err
	}
	b.buf = make([]byte, min(ps, n))
	return nil
}

// explain adds errSlow to err if the bucket timed out.
func (b *verifiedBody) explain(err error) error {
	if errors.Is(b.cause(), errSlow) {
		return fmt.Errorf("%w: %w", errSlow, err)
	}
	return err
}

// Read implements io.Reader.
func (b *verifiedBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.EOF
	}
	if len(b.next) == 0 {
		if err := b.fill(); err != nil {
			err = fmt.Errorf("bucket: %s at byte %d: %w", b.copy.nameInBucket(), b.off, b.explain(err))
			if cause := b.cause(); cause == nil || errors.Is(cause, errSlow) { // not closed by the reader
				b.tier.readFailed(b.copy, err)
			}
			return 0, err
		}
	}
	n := copy(p, b.next[:min(int64(len(b.next)), b.left)])
	b.next, b.left = b.next[n:], b.left-int64(n)
	if b.left == 0 {
		b.tier.read.succeeded()
	}
	return n, nil
}

// fill reads and verifies the next piece.
func (b *verifiedBody) fill() error {
	piece := b.buf[:min(b.outline.PieceSize, b.outline.Size-b.off)]
	b.timeout.Reset(readTimeout(int64(len(piece))))
	defer b.timeout.Stop()
	if _, err := io.ReadFull(b.src, piece); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return err
	}
	if sha256.Sum256(piece) != b.outline.Hashes[b.off/b.outline.PieceSize] {
		return store.ErrDigestMismatch
	}
	b.off += int64(len(piece))
	b.next = piece
	b.tier.mu.Lock()
	b.tier.sums.BytesIn += int64(len(piece))
	b.tier.mu.Unlock()
	return nil
}

// Close implements io.Closer.
func (b *verifiedBody) Close() error {
	b.timeout.Stop()
	b.cancel(io.ErrClosedPipe)
	err := b.src.Close()
	b.release()
	return err
}
