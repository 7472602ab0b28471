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
	"github.com/meshd-project/meshd/mirror/origin"
)

// MaxManifest is the maximum size of an image's manifest in bytes.
const MaxManifest = 4 << 20

// Get implements names.Disk. The exchange does not see manifests that are read from this disk, so
// Get and Put themselves offer them to the seeds.
func (b *Mesh) Get(ref oci.Ref, d digest.Digest, private bool) (mediaType string, data []byte, ok bool) {
	name, err := store.Scoped(ref.Encoded().Registry, d)
	if err != nil || !b.has(fetch.Copy{Name: name, Private: private}) {
		return "", nil, false
	}
	mediaType, data, ok = b.recentManifest(name)
	if ok && !private {
		b.offerManifest(ref, d, data, false)
	}
	return mediaType, data, ok
}

// Use implements names.Disk.
func (b *Mesh) Use(ref oci.Ref, d digest.Digest) { b.Store.Use(Name(ref, d)) }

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
func (b *Mesh) Put(ref oci.Ref, d digest.Digest, mediaType string, data []byte, private bool) error {
	name := Name(ref, d)
	if err := b.putManifest(name, mediaType, data, private); err != nil {
		return err
	}
	if private {
		b.Provide(name)
	}
	b.offerManifest(ref, d, data, private)
	return nil
}

func (b *Mesh) putManifest(name digest.Digest, mediaType string, data []byte, private bool) error {
	err := b.Store.Put(name, mediaType, data)
	b.lastRead.forget(name) // its media type may have changed
	if !private && err == nil {
		b.Store.MarkPublic(name)
	}
	return err
}

func (b *Mesh) offerManifest(ref oci.Ref, d digest.Digest, data []byte, private bool) {
	b.Offer(exchange.Used{Digest: d, Size: int64(len(data)), Origin: wire.OriginOf(ref), Private: private, Manifest: true})
}

// CheckPublic implements names.Content.
func (b *Mesh) CheckPublic(ctx context.Context, ref oci.Ref, d digest.Digest) error {
	name := Name(ref, d)
	if info, _ := b.Store.Stat(name); !info.Complete || info.Public {
		return nil
	}
	_, err := b.Origin.client.HeadBlob(ctx, origin.BlobRequest{Ref: ref, Digest: d, Final429: true})
	if err == nil {
		b.Store.MarkPublic(name)
	}
	return err
}

// AnyConnected implements names.Content.
func (b *Mesh) AnyConnected(ctx context.Context) bool {
	return b.Settled(ctx) == nil && b.Connected() > 0
}

// HasSeeds implements names.Content.
func (b *Mesh) HasSeeds() bool { return b.Seeds() > 0 }

// Manifest implements names.Content.
func (b *Mesh) Manifest(ctx context.Context, q fetch.Request) ([]byte, error) {
	// The store can take note of the media type only when it has the whole manifest.
	if err := b.Fetch(ctx, q, nil); err != nil && !errors.Is(err, store.ErrNoSpace) {
		return nil, err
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
