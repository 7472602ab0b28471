package backend

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/origin"
)

// Publish implements names.Content. It has the exchange fetch the blob under its public name, with
// the private copy as the origin instead of the registry. Pins then hold the public copy.
func (b *Mesh) Publish(ctx context.Context, ref oci.Ref, d digest.Digest) error {
	private, _ := PrivateName(ref, d)
	if info, err := b.Store.Stat(private); err != nil || !info.Complete {
		return nil //nolint:nilerr // there is nothing to publish
	}
	if _, public := b.Stat(d); !public {
		if err := b.copyToPublic(ctx, ref, d, private); err != nil {
			return err
		}
	}
	if errors.Is(b.Store.Delete(private), store.ErrPinned) {
		defer b.Store.Delete(private) //nolint:errcheck // a copy that is in use is evicted later
		return b.Store.EditPins(func(p store.Pin) store.Pin {
			if i := slices.Index(p.Blobs, private); i >= 0 {
				p.Blobs[i] = d
			}
			return p
		})
	}
	return nil
}

func (b *Mesh) copyToPublic(ctx context.Context, ref oci.Ref, d, private digest.Digest) error {
	if _, err := b.Origin.client.HeadBlob(ctx, origin.BlobRequest{Ref: ref, Digest: d, Final429: true}); err != nil {
		return err
	}
	blob, err := b.Store.Get(private)
	if err != nil {
		return err
	}
	defer blob.Close()
	b.Origin.published.Store(d, blob)
	defer b.Origin.published.Delete(d)
	err = b.Exchange.Fetch(ctx, fetch.Request{Digest: d, Size: blob.Size(), Ref: ref, From: fetch.Peers | fetch.Origin}, nil)
	if errors.Is(err, store.ErrNoSpace) {
		return oci.NoOutage(err.Error()) // it stays private
	}
	return err
}

// privateCopy answers a request of the exchange for a blob that is being published.
func (o *Origin) privateCopy(q exchange.OriginRequest) (exchange.OriginBody, bool) {
	open, _ := o.published.Load(q.Digest)
	blob, ok := open.(*store.Blob)
	if !ok {
		return exchange.OriginBody{}, false
	}
	n := blob.Size() - q.Off
	if q.N >= 0 {
		n = min(n, q.N)
	}
	return exchange.OriginBody{ReadCloser: io.NopCloser(io.NewSectionReader(blob, q.Off, n)), Size: blob.Size(), Offset: q.Off, Ranged: true}, true
}
