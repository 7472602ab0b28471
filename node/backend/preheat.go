package backend

import (
	"context"
	"errors"
	"fmt"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/seed/preheat"
)

// PreheatOrigin resolves images and models for preheats. It implements preheat.Origin.
type PreheatOrigin struct {
	*names.Resolver
	Client *origin.Client
}

// Has implements preheat.Origin.
func (o PreheatOrigin) Has(ctx context.Context, r oci.Ref, d digest.Digest, authorization string) bool {
	_, err := o.Client.HeadBlob(ctx, origin.BlobRequest{Ref: r, Digest: d, Length: -1, Authorization: authorization})
	return !errors.Is(err, oci.ErrNotFound)
}

// Digest implements preheat.Origin.
func (o PreheatOrigin) Digest(ctx context.Context, i oci.Image, authorization string, now bool) (digest.Digest, error) {
	d, err := o.Resolver.Digest(ctx, i, authorization, now)
	return d, preheatError(err)
}

// Manifest implements preheat.Origin.
func (o PreheatOrigin) Manifest(ctx context.Context, i oci.Image, authorization string) (preheat.Document, error) {
	doc, err := o.Lookup(ctx, i, authorization)
	return PreheatDocument(doc), preheatError(err)
}

// Artifact implements preheat.Origin.
func (o PreheatOrigin) Artifact(ctx context.Context, i oci.Image, authorization string) (preheat.Document, error) {
	doc, err := o.LookupArtifact(ctx, i, authorization)
	return PreheatDocument(doc), preheatError(err)
}

// Referrers implements preheat.Origin.
func (o PreheatOrigin) Referrers(ctx context.Context, attestation oci.Image, authorization string, now bool) (preheat.Referrers, error) {
	l, err := o.LookupReferrers(ctx, attestation, authorization, now)
	return preheat.Referrers{Index: l.Data, Stored: PreheatDocument(l.Stored)}, preheatError(err)
}

// PreheatDocument returns a manifest in the form of package preheat.
func PreheatDocument(doc names.Document) preheat.Document {
	return preheat.Document{Digest: doc.Digest, MediaType: doc.MediaType, Data: doc.Data}
}

// preheatError wraps an error of the registry client, the mirror or the exchange in the error of
// package preheat that means the same. It returns nil for nil.
func preheatError(err error) error {
	var refused *exchange.RefusedError
	if errors.As(err, &refused) {
		switch refused.Kind {
		case swarm.OriginNotFound:
			return fmt.Errorf("%w: %w", preheat.ErrUnknown, err)
		case swarm.OriginUnauthorized:
			return fmt.Errorf("%w: %w", preheat.ErrDenied, err)
		}
	}
	for _, row := range []struct{ from, to error }{
		{oci.ErrUnauthorized, preheat.ErrDenied},
		{oci.ErrDenied, preheat.ErrDenied},
		{oci.ErrNotFound, preheat.ErrUnknown},
		{origin.ErrReference, preheat.ErrInvalid},
		{origin.ErrInvalid, preheat.ErrCorrupt},
		{oci.ErrCorrupt, preheat.ErrCorrupt},
		{exchange.ErrCorruptOrigin, preheat.ErrCorrupt},
		{store.ErrNoSpace, preheat.ErrNoRoom},
		{store.ErrUnsupported, preheat.ErrInvalid},
		{exchange.ErrTooLarge, preheat.ErrInvalid},
		{exchange.ErrInvalidDigest, preheat.ErrInvalid},
	} {
		if errors.Is(err, row.from) {
			return fmt.Errorf("%w: %w", row.to, err)
		}
	}
	return err
}

// PreheatBlobs returns the preheat.Blobs of this node, which fetches blobs and files in the
// background, and keeps manifests.
func (b *Mesh) PreheatBlobs(r *names.Resolver, h *hub.Hub) preheat.Blobs {
	return preheatBlobs{b, r, h}
}

type preheatBlobs struct {
	*Mesh
	names *names.Resolver
	hub   *hub.Hub
}

// Fetch brings a blob or a file onto the disk. Only the node that runs the job reads a private
// model from the hub, because other nodes do not know the paths of its files.
func (b preheatBlobs) Fetch(ctx context.Context, w preheat.Want, progress func(int64)) error {
	if !w.Ref.Model {
		err := b.Exchange.Fetch(ctx, preheatWant(w), progress)
		if err == nil {
			b.names.ConfirmFetched(ctx, names.Caller{Ref: w.Ref, Auth: w.Authorization}, w.Digest)
		}
		return preheatError(err)
	}
	layer, err := b.hub.Layer(w.Ref.Repository, w.Digest, w.Authorization)
	if err == nil {
		return preheatError(b.Origin.files.FetchHub(ctx, layer, progress))
	}
	q := fetch.Request{Kind: fetch.File, Ref: w.Ref, Digest: w.Digest, Size: w.Size, Private: w.Private, From: fetch.Peers}
	return preheatError(b.Exchange.Fetch(ctx, q, progress))
}

func preheatWant(w preheat.Want) fetch.Request {
	q := fetch.Request{Ref: w.Ref, Digest: w.Digest, Size: w.Size, Authorization: w.Authorization, Private: w.Private, From: fetch.Mesh}
	if w.Private && w.Authorization == "" {
		q.From = fetch.Peers
	}
	return q
}

func (b preheatBlobs) Hold(ctx context.Context, r oci.Ref, manifests []digest.Digest) (context.Context, func()) {
	var held []digest.Digest
	for _, d := range manifests {
		held = append(held, Name(r, d))
	}
	return b.Exchange.Hold(ctx, held...)
}

func (b preheatBlobs) Reserve(ctx context.Context, wants []preheat.Want) error {
	all := make([]fetch.Request, len(wants))
	for i, w := range wants {
		all[i] = preheatWant(w)
	}
	return preheatError(b.Exchange.Reserve(ctx, all))
}

func (b preheatBlobs) Has(w preheat.Want) bool {
	return b.has(fetch.Copy{Name: Name(w.Ref, w.Digest), Private: w.Private})
}

func (b preheatBlobs) Open(w preheat.Want) (preheat.Blob, error) {
	if !b.Has(w) {
		return nil, fmt.Errorf("open %s: %w", w.Digest, store.ErrNotFound)
	}
	blob, err := b.Store.Get(Name(w.Ref, w.Digest))
	if err != nil {
		return nil, err
	}
	return blob, nil
}

func (b preheatBlobs) Keep(r oci.Ref, d preheat.Document) error {
	name, err := store.Scoped(r.Encoded().Registry, d.Digest)
	if err != nil {
		return preheat.ErrInvalid
	}
	if r.Model {
		if err := b.hub.Keep(r.Repository, d.Data); err != nil {
			return err
		}
	} else {
		b.names.Label(r, d.Digest)
	}
	return b.putManifest(name, d.MediaType, d.Data, false)
}
