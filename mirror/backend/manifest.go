package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/seed/origin"
)

// MaxManifest is the maximum size of an image's manifest in bytes.
const MaxManifest = 4 << 20

// PrivateName returns the name in the store of a private blob or manifest.
func PrivateName(ref oci.Ref, d digest.Digest) (digest.Digest, error) {
	return store.Scoped(ref.Encoded().Registry, d)
}

// Get implements names.Disk. The exchange does not see manifests that are read from this disk, so
// Get and Put themselves offer them to the seeds.
func (b *Mesh) Get(d digest.Digest) (mediaType string, data []byte, ok bool) {
	if _, scoped := store.Content(d); scoped {
		return "", nil, false
	}
	mediaType, data, ok = b.readManifest(d)
	if ok {
		b.Offer(exchange.Used{Digest: d, Size: int64(len(data)), Manifest: true})
	}
	return mediaType, data, ok
}

// GetPrivate implements names.Disk.
func (b *Mesh) GetPrivate(ref oci.Ref, d digest.Digest) (mediaType string, data []byte, ok bool) {
	name, err := PrivateName(ref, d)
	if err != nil {
		return "", nil, false
	}
	return b.readManifest(name)
}

// UsePrivate implements names.Disk.
func (b *Mesh) UsePrivate(ref oci.Ref, d digest.Digest) {
	name, err := PrivateName(ref, d)
	if err == nil {
		b.Store.Use(name)
	}
}

// readManifest reads the manifest with a name in the store.
func (b *Mesh) readManifest(d digest.Digest) (mediaType string, data []byte, ok bool) {
	stored, err := b.Store.Get(d)
	if err != nil {
		return "", nil, false
	}
	defer stored.Close()
	if stored.MediaType() == "" || stored.Size() > names.MaxList {
		return "", nil, false
	}
	data = make([]byte, stored.Size())
	if _, err := stored.ReadAt(data, 0); err != nil && !errors.Is(err, io.EOF) {
		log.Warnw("cannot read manifest from disk", "blob", d, "err", err)
		return "", nil, false
	}
	return stored.MediaType(), data, true
}

// Put implements names.Disk.
func (b *Mesh) Put(d digest.Digest, mediaType string, data []byte) error {
	err := b.Store.Put(d, mediaType, data)
	if err == nil {
		b.Offer(exchange.Used{Digest: d, Size: int64(len(data)), Manifest: true})
	}
	return err
}

// PutPrivate implements names.Disk.
func (b *Mesh) PutPrivate(ref oci.Ref, d digest.Digest, mediaType string, data []byte) error {
	name, err := PrivateName(ref, d)
	if err == nil {
		err = b.Store.Put(name, mediaType, data)
	}
	if err == nil {
		b.Provide(name)
		b.Offer(exchange.Used{Digest: d, Size: int64(len(data)), Origin: wire.OriginOf(ref), Private: true, Manifest: true})
	}
	return err
}

// AnyConnected implements names.Content.
func (b *Mesh) AnyConnected(ctx context.Context) bool {
	return b.Settled(ctx) == nil && b.Connected() > 0
}

// Manifest implements names.Content.
func (b *Mesh) Manifest(ctx context.Context, q fetch.Request) ([]byte, error) {
	if q.PublicName == "" { // the store can take note of the media type only when it has the whole manifest
		err := b.Fetch(ctx, q, nil)
		if err != nil && !errors.Is(err, store.ErrNoSpace) {
			return nil, err
		}
	}
	manifest, err := b.Open(ctx, q)
	if err != nil {
		return nil, err
	}
	defer manifest.Close()
	if manifest.Size() > names.MaxList {
		return nil, fmt.Errorf("manifest %s has %d bytes: %w", q.Digest, manifest.Size(), exchange.ErrTooLarge)
	}
	var data bytes.Buffer
	err = manifest.WriteRange(ctx, &data, 0, -1)
	return data.Bytes(), err
}

// fetchManifest reads a manifest from its registry for the exchange.
func fetchManifest(ctx context.Context, c *origin.Client, ref oci.Ref, d digest.Digest, authorization string) ([]byte, error) {
	resp, err := c.Do(ctx, origin.Request{
		Ref: ref, Path: "manifests/" + d.String(), Header: http.Header{"Accept": {oci.AcceptAll}}, Authorization: authorization,
		Final429: true,
	})
	if errors.Is(err, oci.ErrThrottled) {
		// The exchange would try again, while the mirror may have a login that is not limited.
		return nil, fmt.Errorf("%w: %v", origin.ErrRefused, err)
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, MaxManifest+1))
	if err != nil {
		return nil, fmt.Errorf("read manifest %s of %s: %w", d, ref, err)
	}
	if len(data) > MaxManifest || d.Algorithm().FromBytes(data) != d {
		return nil, fmt.Errorf("manifest %s of %s: %w", d, ref, origin.ErrInvalid)
	}
	if err := oci.CheckEntries(data); err != nil { // another try would get the same bytes
		return nil, fmt.Errorf("manifest %s of %s: %w: %v", d, ref, origin.ErrRefused, err)
	}
	return data, nil
}
