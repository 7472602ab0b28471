package content

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/seed/origin"
)

// wholeFrom is the size of an open range in bytes from which on its client is believed to want the
// whole blob: it resumes a download, or reads several parts at once. Lazy pullers name the last byte.
const wholeFrom = 16 << 20

// Mesh gets content through the exchange. It implements mirror.Blobs and mirror.Prefetcher, and
// names.Disk and names.Content. All fields must be set.
type Mesh struct {
	Exchange *exchange.Exchange
	Store    *store.Store
	Origin   *Origin // of Exchange
	Direct   Direct
	// Settled returns when the node has found the mesh, or has given up waiting for it.
	Settled   func(context.Context) error
	Connected func() int          // how many members are
	Offer     func(exchange.Used) // lets the seeds copy a blob
	Provide   func(digest.Digest) // tells the DHT that a blob is here
	RangeRest bool                // a request for a range also fetches the rest of the blob
	Bucket    bool                // a bucket may have the pieces of a range
}

// open opens a blob, or one range of it.
func (b *Mesh) open(ctx context.Context, w mirror.BlobWant) (mirror.Blob, error) {
	if _, onDisk := b.Stat(w.Digest); !onDisk {
		if err := b.Settled(ctx); err != nil {
			return nil, err
		}
	}
	want := wholeBlob(w)
	if w.Len > 0 {
		want.Off, want.End = w.Off, w.Off+w.Len
		want.Sparse = !b.RangeRest && (!w.ToEnd || w.Len < wholeFrom)
		want.MayPassOn = want.Sparse && len(w.Ranges) == 1 && b.mayPassOn(w)
		if b.RangeRest {
			want.Class = swarm.Background // goes on when the client has left
		}
	}
	h, err := b.openWant(ctx, want, w.OrPublic)
	if err != nil {
		return nil, mirrorError(err)
	}
	if !w.FromPeers && !w.RegistryAway {
		h.MayGiveWay(func(ctx context.Context) error { return b.Direct.probe(ctx, w) })
	}
	return mirrorBlob{h}, nil
}

func (b *Mesh) openWant(ctx context.Context, want exchange.Want, orPublic bool) (*exchange.Handle, error) {
	if orPublic {
		return b.Exchange.OpenEither(ctx, want, want.Digest)
	}
	return b.Exchange.Open(ctx, want)
}

// mayPassOn reports whether the wanted ranges may be read straight from the registry.
func (b *Mesh) mayPassOn(w mirror.BlobWant) bool {
	return !b.RangeRest && !b.Bucket && !w.FromPeers && !w.RegistryAway
}

// Expects implements mirror.Blobs.
func (b *Mesh) Expects(ctx context.Context, w mirror.BlobWant) bool {
	return b.Exchange.Expects(ctx, wholeBlob(w))
}

var _ mirror.Queue = (*Mesh)(nil)

// IsQueued implements mirror.Queue.
func (b *Mesh) IsQueued(ctx context.Context, ref oci.Ref) bool {
	return b.Exchange.IsQueued(ctx, wire.OriginOf(ref))
}

// Stat implements mirror.Blobs.
func (b *Mesh) Stat(d digest.Digest) (int64, bool) { return b.Exchange.Stat(d) }

// HasRoom implements mirror.Prefetcher.
func (b *Mesh) HasRoom(wants []mirror.BlobWant) bool {
	whole := make([]exchange.Want, len(wants))
	for i, w := range wants {
		whole[i] = wholeBlob(w)
	}
	return b.Exchange.HasRoom(whole)
}

// Prefetch implements mirror.Prefetcher.
func (b *Mesh) Prefetch(ctx context.Context, w mirror.BlobWant) (wait func() error) {
	if err := b.Settled(ctx); err != nil {
		return func() error { return err }
	}
	return b.Exchange.Prefetch(ctx, wholeBlob(w))
}

// wholeBlob returns what the exchange is asked for if a client wants all of a blob.
func wholeBlob(w mirror.BlobWant) exchange.Want {
	return exchange.Want{
		Digest: w.Digest, Size: w.Size, Authorization: w.Authorization, Class: swarm.Foreground,
		Origin: wire.OriginOf(w.Ref), Granted: w.Registry != "" && !w.FromPeers, FromPeers: w.FromPeers,
		OriginAway: w.RegistryAway,
	}
}

// mirrorBlob implements mirror.Blob.
type mirrorBlob struct{ *exchange.Handle }

var _ mirror.Unchecked = mirrorBlob{}

func (b mirrorBlob) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	return mirrorError(b.Handle.WriteRange(ctx, w, off, n))
}

// mirrorError wraps an error of the exchange in the error of package mirror that decides the
// response to the client. It keeps the whole chain, which may contain the registry's own error.
func mirrorError(err error) error {
	var refused *exchange.RefusedError
	switch {
	case errors.Is(err, exchange.ErrRestarted):
		return fmt.Errorf("%w: %w", mirror.ErrWrongBytes, err)
	case errors.Is(err, exchange.ErrCorruptOrigin):
		return fmt.Errorf("%w: %w", oci.ErrCorrupt, err)
	case errors.Is(err, store.ErrNoSpace):
		return fmt.Errorf("%w: %w", mirror.ErrNoSpace, err)
	case errors.Is(err, exchange.ErrClosed):
		return fmt.Errorf("%w: %w", mirror.ErrDraining, err)
	case errors.Is(err, exchange.ErrInvalidDigest), errors.As(err, &refused) && refused.Kind == swarm.OriginNotFound:
		return fmt.Errorf("%w: %w", oci.ErrNotFound, err)
	case errors.Is(err, exchange.ErrBusy), errors.As(err, &refused) && refused.Kind == swarm.OriginThrottled:
		return fmt.Errorf("%w: %w", mirror.ErrBusy, err)
	}
	return err
}

var _ oci.OriginError = (*origin.Error)(nil)
