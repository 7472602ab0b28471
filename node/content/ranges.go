package content

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/node/files"
	"github.com/meshd-project/meshd/seed/origin"
)

// partsPatience is how long a registry may take to answer a request for several ranges. Then the
// mesh fetches their pieces, and waits for a slow registry as long as it has to.
const partsPatience = 5 * time.Second

// Open implements mirror.Blobs. The partial pulls of podman ask for several ranges at once.
func (b *Mesh) Open(ctx context.Context, w mirror.BlobWant) (mirror.Blob, error) {
	if len(w.Ranges) < 2 {
		return b.open(ctx, w)
	}
	blob := &rangesBlob{blobs: b, want: w, size: w.Size}
	if b.passesOn(ctx, w) && blob.openRegistry(ctx) == nil {
		return blob, nil
	}
	if err := blob.openMesh(ctx); err != nil {
		return nil, err
	}
	blob.size = blob.mesh.Size()
	return blob, nil
}

// passesOn reports whether the registry is asked for just the wanted bytes.
func (b *Mesh) passesOn(ctx context.Context, w mirror.BlobWant) bool {
	if !b.mayPassOn(w) || !inOrder(w.Ranges) || !b.Direct.origin.SendsParts(w.Registry) {
		return false
	}
	if _, onDisk := b.Stat(w.Digest); onDisk || b.Settled(ctx) != nil {
		return false
	}
	return !b.Exchange.WorthPieces(ctx, wholeBlob(w), w.Ranges)
}

// inOrder reports whether each range begins after the one before. Servers may sort and join others.
func inOrder(spans []byterange.Span) bool {
	for i := 1; i < len(spans); i++ {
		if spans[i].Off < spans[i-1].Off+spans[i-1].Len {
			return false
		}
	}
	return true
}

// rangesBlob delivers the ranges of one request. If it begins with the registry and that fails, the
// mesh delivers the rest. It implements mirror.Blob.
type rangesBlob struct {
	blobs *Mesh
	want  mirror.BlobWant // Ranges has those that are still to be written
	size  int64

	answer io.ReadCloser      // of the registry; nil while it is not read
	stop   context.CancelFunc // ends a wait for answer

	mesh  mirror.Blob // nil until it is needed
	ahead *exchange.ReadAhead
}

var _ mirror.Unchecked = (*rangesBlob)(nil)

func (b *rangesBlob) openRegistry(ctx context.Context) (err error) {
	life, stop := context.WithCancel(context.WithoutCancel(ctx)) // the answer outlives this call
	defer context.AfterFunc(ctx, stop)()
	w, begun := b.want, time.Now()
	request := origin.BlobRequest{Ref: w.Ref, Digest: w.Digest, Authorization: w.Authorization, Patience: partsPatience}
	request.RegistryFirst = b.blobs.Direct.avoidsMirrors(w)
	if b.answer, err = b.blobs.Direct.origin.Parts(life, request, w.Size, w.Ranges); err != nil {
		stop()
		log.Debugw("cannot pass ranges on, fetching their pieces", "blob", w.Digest, "origin", w.Registry, "err", err)
		return err
	}
	b.stop = stop
	exchange.DeliveryOf(ctx).Open(begun)
	exchange.DeliveryOf(ctx).Add(passedOn, 0, time.Since(begun))
	return nil
}

func (b *rangesBlob) closeRegistry() {
	if b.answer != nil {
		_ = b.answer.Close()
		b.stop()
		b.answer = nil
	}
}

func (b *rangesBlob) openMesh(ctx context.Context) error {
	w := b.want
	w.Off, w.Len = w.Ranges[0].Off, w.Ranges[0].Len
	blob, err := b.blobs.open(ctx, w)
	if err != nil {
		return err
	}
	b.mesh, b.ahead = blob, blob.(mirrorBlob).ReadAhead(w.Ranges)
	return nil
}

// Size implements mirror.Blob.
func (b *rangesBlob) Size() int64 { return b.size }

// WriteRange implements mirror.Blob.
func (b *rangesBlob) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	if left := b.want.Ranges; len(left) == 0 || left[0].Off != off || left[0].Len != n { // the size was wrong
		b.closeRegistry()
		b.want.Ranges = []byterange.Span{{Off: off, Len: n}}
	}
	defer b.next()
	if b.answer != nil {
		client := &clientWriter{to: w}
		err := b.passOn(ctx, client, n)
		if err == nil {
			return nil
		}
		if b.closeRegistry(); ctx.Err() != nil || client.failed {
			return err
		}
		log.Infow("ranges from the registry broke off, fetching the pieces of the rest", "blob", b.want.Digest, "origin", b.want.Registry, "err", err)
		off, n = off+client.sent, n-client.sent
	}
	if b.mesh == nil {
		if err := b.openMesh(ctx); err != nil {
			return err
		}
	}
	return b.mesh.WriteRange(ctx, w, off, n)
}

// next goes on to the next range.
func (b *rangesBlob) next() {
	if b.want.Ranges = b.want.Ranges[1:]; b.ahead != nil {
		b.ahead.Next()
	}
}

// passOn writes the next n bytes of the registry's answer to w, within the node's rate limits.
func (b *rangesBlob) passOn(ctx context.Context, w io.Writer, n int64) error {
	defer context.AfterFunc(ctx, b.stop)()
	registry := b.blobs.Direct
	return files.PassOn(ctx, w, countedReader{b.answer, registry.read}, n, "", registry.limits, passedOn)
}

// Unchecked implements mirror.Unchecked. No peer has touched the bytes from the registry.
func (b *rangesBlob) Unchecked() (int64, io.Writer) {
	if mesh, ok := b.mesh.(mirror.Unchecked); ok {
		return mesh.Unchecked()
	}
	return 0, io.Discard
}

// Close implements mirror.Blob.
func (b *rangesBlob) Close() error {
	if b.closeRegistry(); b.mesh == nil {
		return nil
	}
	b.ahead.Close()
	return b.mesh.Close()
}

// countedReader adds the bytes that it reads to a counter.
type countedReader struct {
	from  io.Reader
	count *atomic.Int64
}

func (r countedReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.count.Add(int64(n))
	return n, err
}

// clientWriter notes how much a client has got, and whether a write to it has failed.
type clientWriter struct {
	to     io.Writer
	sent   int64
	failed bool
}

func (w *clientWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	w.sent, w.failed = w.sent+int64(n), err != nil
	return n, err
}
