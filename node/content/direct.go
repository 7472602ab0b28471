package content

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/node/files"
	"github.com/meshd-project/meshd/seed/origin"
)

// Direct passes blobs from the registry to the client without storing them. It implements
// mirror.Blobs.
//
// The mirror reads from it what the mesh does not deliver. That includes blobs that fit neither on
// disk nor into the memory for streaming (exchange.Config.StreamBytes), and private blobs whose
// digest is not sha256: the mesh gives private blobs names of their own, and has such names only for
// sha256 digests.
type Direct struct {
	origin *origin.Client
	limits *pace.Limits
	read   *atomic.Int64 // counts the bytes from registries
}

// NewDirect returns a Direct that keeps to the node's rate limits.
func NewDirect(c *origin.Client, limits *pace.Limits) Direct {
	return Direct{c, limits, new(atomic.Int64)}
}

// BytesRead returns how many bytes have come from registries.
func (b Direct) BytesRead() int64 { return b.read.Load() }

// passedOn is the supplier of what Direct delivers.
var passedOn = exchange.Supplier{Source: "origin", SecondCopy: exchange.ReasonPassedOn}

// Expects implements mirror.Blobs.
func (Direct) Expects(context.Context, mirror.BlobWant) bool { return false }

// Stat implements mirror.Blobs.
func (Direct) Stat(digest.Digest) (int64, bool) { return 0, false }

// Open implements mirror.Blobs.
func (b Direct) Open(ctx context.Context, w mirror.BlobWant) (mirror.Blob, error) {
	r := origin.BlobRequest{Ref: w.Ref, Digest: w.Digest, Length: -1, Authorization: w.Authorization, RegistryFirst: b.avoidsMirrors(w)}
	if w.Size < 0 {
		var err error
		if w.Size, err = b.origin.HeadBlob(ctx, r); err != nil {
			return nil, err
		}
	}
	if w.Size < 0 {
		return nil, fmt.Errorf("open blob %s of %s: the registry does not tell its size", w.Digest, w.Ref)
	}
	return &directBlob{Direct: b, request: r, size: w.Size}, nil
}

// probe returns an error unless the registry sends the first byte of a blob.
func (b Direct) probe(ctx context.Context, w mirror.BlobWant) error {
	body, err := b.origin.Blob(ctx, origin.BlobRequest{Ref: w.Ref, Digest: w.Digest, Length: 1, Authorization: w.Authorization})
	if err != nil {
		return err
	}
	defer body.Close()
	n, err := io.CopyN(io.Discard, body, 1)
	b.read.Add(n)
	return err
}

// avoidsMirrors reports whether the registry is asked before the host's mirrors. Nobody ever verifies
// a range that is passed on, so a damaged mirror would fail every try of a client that does not use it.
func (b Direct) avoidsMirrors(w mirror.BlobWant) bool {
	return w.Len > 0 && !w.ListsMirrors && len(b.origin.HostMirrorsOf(w.Registry)) > 0
}

// directBlob is a blob that is read from its registry for one client. It implements mirror.Blob.
type directBlob struct {
	Direct
	request origin.BlobRequest
	size    int64
}

func (b *directBlob) Size() int64 { return b.size }

func (b *directBlob) Close() error { return nil }

// WriteRange implements mirror.Blob. Only a range that is the whole blob can be verified.
func (b *directBlob) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // closes the body
	begun := time.Now()
	body, err := b.open(ctx, off, n)
	exchange.DeliveryOf(ctx).Add(passedOn, 0, time.Since(begun))
	if err == nil {
		var d digest.Digest
		if n == b.size {
			d = b.request.Digest
		}
		err = files.PassOn(ctx, w, &resumed{ctx: ctx, blob: b, body: body, off: off, left: n}, n, d, b.limits, passedOn)
	}
	if err != nil {
		return fmt.Errorf("read blob %s of %s: %w", b.request.Digest, b.request.Ref, mirrorError(err))
	}
	return nil
}

// resumed reads a part of a blob. If an answer of the registry ends early, it requests the rest.
type resumed struct {
	ctx  context.Context
	blob *directBlob
	body io.Reader // the present answer

	off, left int64 // of the bytes that are still to come
	brought   bool  // the present answer has brought something
}

// Read implements io.Reader.
func (r *resumed) Read(p []byte) (int, error) {
	n, err := r.body.Read(p)
	r.blob.read.Add(int64(n))
	r.off += int64(n)
	r.left -= int64(n)
	r.brought = r.brought || n > 0
	var cut *origin.Error
	if err == nil || r.left <= 0 || !r.brought || r.ctx.Err() != nil || !errors.As(err, &cut) || !cut.Temporary {
		return n, err
	}
	r.brought = false
	r.body, err = r.blob.open(r.ctx, r.off, r.left)
	return n, err
}

// open requests n bytes of the blob, starting at byte off. If the registry does not support
// ranges, it requests the whole blob and skips the bytes before off. The body is closed when ctx
// ends.
func (b *directBlob) open(ctx context.Context, off, n int64) (io.Reader, error) {
	q := b.request
	q.Offset, q.OrWhole = off, true
	if off+n < b.size {
		q.Length = n
	}
	body, err := b.origin.Blob(ctx, q)
	if errors.Is(err, origin.ErrNoRange) {
		q.Offset, q.Length = 0, -1
		body, err = b.origin.Blob(ctx, q)
	}
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = body.Close() })
	skipped, err := io.CopyN(io.Discard, body, off-body.Offset)
	if b.read.Add(skipped); err != nil {
		return nil, fmt.Errorf("skip to byte %d: %w", off, err)
	}
	return body, nil
}
