package exchange

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// If neither the client nor the origin tells a blob's size, one node reads all of the blob into a
// spool file (store.Spool) before any of it can be used. swarm's awaitreader.go says why, and what
// the other nodes do meanwhile.

const (
	maxSpool = 64 << 30 // bytes

	// A body that comes slower than spoolRate (bytes a second) is given up once it has fallen
	// behind that rate by spoolGrace. Otherwise no node would get the blob, because no other node
	// reads it meanwhile.
	spoolGrace = time.Minute
	spoolRate  = 1 << 10
)

var errTrickle error = &originError{swarm.OriginUnreachable, "origin sends too slowly"}

// unsizedRead is the progress of reading a blob whose size is unknown.
type unsizedRead struct {
	mu     sync.Mutex
	last   time.Time    // when there was a sign that the blob is on its way
	reader swarm.PeerID // the peer that reads it, as far as this node knows; "": none, or this node
	bytes  int64        // that this node has read
}

// readBy notes that a peer is reading the blob.
func (r *unsizedRead) readBy(reader swarm.PeerID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last, r.reader = time.Now(), reader
}

// add notes bytes that this node has read.
func (r *unsizedRead) add(bytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last, r.reader = time.Now(), ""
	r.bytes += int64(bytes)
}

// reset notes that this node starts to read the blob from its beginning, and has no bytes of it
// yet.
func (r *unsizedRead) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bytes = 0
}

func (r *unsizedRead) lastSign() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

func (r *unsizedRead) status() (reader peer.ID, bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return peer.ID(r.reader), r.bytes
}

// sizedBody is a body without a length, for a blob whose size is known from elsewhere. If it ends
// before that size, it fails with errShort.
type sizedBody struct {
	io.ReadCloser
	left int64
}

var errShort = errors.New("body ends before the expected size")

func (b *sizedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.left -= int64(n)
	if err == io.EOF && b.left > 0 {
		err = errShort
	}
	return n, err
}

// spool reads a body of unknown size to its end, into a spool file. If the store takes the blob,
// that file becomes the blob's file. spool returns the file as a body of known size.
func (f *originFetch) spool(ctx context.Context, body OriginBody) (OriginBody, error) {
	defer body.Close()
	if body.Offset != 0 {
		return body, &originError{swarm.OriginInvalid, "range of a blob of unknown size"}
	}
	file, err := f.storage.store.NewSpool()
	if err != nil {
		return body, &storeError{err}
	}
	log.Infow("origin sends no content length, reading the whole blob first", "blob", f.Digest, "origin", f.Origin.Registry)
	n, err := f.fillSpool(ctx, file, body)
	if err != nil {
		_ = file.Close()
		return body, err
	}
	if err := file.Keep(f.Digest, swarm.LayoutOf(n).PieceSize); err != nil {
		log.Debugw("the spool file cannot become the blob", "blob", f.Digest, "err", err)
	}
	return OriginBody{ReadCloser: onceBody{io.NewSectionReader(file, 0, n), sync.OnceValue(file.Close)}, Size: n, spooled: true}, nil
}

// fillSpool copies a body to its end and returns its length. Errors of the file are *storeError.
func (f *originFetch) fillSpool(ctx context.Context, file io.Writer, body OriginBody) (n int64, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { _ = body.Close() })()
	timeout := newDeadline(spoolGrace, func() { cancel(errTrickle) })
	defer timeout.stop()
	f.pull.unsized.reset()
	from := &unsizedBody{Reader: body, progress: &f.pull.unsized, timeout: timeout}
	buf := make([]byte, chunkSize)
	for n < maxSpool {
		got, waited, err := f.readPaced(ctx, f.pull, f.Origin, f.reason, from, buf)
		timeout.extend(waited)
		if _, werr := file.Write(buf[:got]); werr != nil {
			f.storage.disk.failed(n, werr)
			return n, &storeError{werr}
		}
		n += int64(got)
		switch {
		case errors.Is(context.Cause(ctx), errTrickle):
			return n, fmt.Errorf("%w: %d bytes so far", errTrickle, n)
		case err == nil:
		case from.ended:
			return n, nil
		default:
			return n, err
		}
	}
	return n, &originError{swarm.OriginInvalid, fmt.Sprintf("more than %d bytes without a length", int64(maxSpool))}
}

// unsizedBody is a body of unknown size. Bytes that come extend its deadline.
type unsizedBody struct {
	io.Reader
	progress *unsizedRead
	timeout  *deadline
	ended    bool // the body was read to its end
}

func (b *unsizedBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	b.ended = err == io.EOF
	if n > 0 {
		b.progress.add(n)
		b.timeout.extend(time.Duration(n) * time.Second / spoolRate)
	}
	return n, err
}
