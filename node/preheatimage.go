package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/node/tags"
	"github.com/meshd-project/meshd/seed/origin"
	"github.com/meshd-project/meshd/seed/preheat"
)

// preheatOrigin reads manifests from registries, with the operator's credentials. It implements
// preheat.Origin.
type preheatOrigin struct {
	*origin.Client
	defaultRegistry string
	mirror          *mirror.Mirror
	tags            *tags.Tags
	sharesTags      bool // the mirror answers clients with what trusted nodes say
}

func (o preheatOrigin) Listed(r oci.Ref) bool {
	return o.Client.Listed(r.Registry) || strings.EqualFold(r.Registry, o.defaultRegistry)
}

func (o preheatOrigin) Authorization(ctx context.Context, r oci.Ref) (string, error) {
	return o.Client.Authorization(ctx, r.Registry)
}

func (o preheatOrigin) Has(ctx context.Context, r oci.Ref, d digest.Digest, authorization string) bool {
	_, err := o.HeadBlob(ctx, origin.BlobRequest{
		Ref: r, Digest: d, Length: -1, Authorization: authorization,
	})
	return !errors.Is(err, oci.ErrNotFound)
}

func (o preheatOrigin) Public(ctx context.Context, r oci.Ref, d digest.Digest) bool {
	return o.mirror.Public(ctx, r, d)
}

// maxTagAge is how old a trusted node's answer may be when this node checks whether a tag has moved.
const maxTagAge = 2 * time.Minute

// Digest asks a trusted node, so that a registry gets few questions about a public tag, or else the
// registry.
func (o preheatOrigin) Digest(ctx context.Context, r oci.Ref, tag, authorization string) (digest.Digest, error) {
	if d, err := o.mirror.SharedDigest(ctx, r, tag, maxTagAge); err == nil {
		return d, nil
	}
	d, err := o.mirror.Digest(ctx, r, tag, authorization)
	return d, preheatError(err)
}

// DigestNow asks the registry. If the mirror takes the answers of trusted nodes, it first has one
// of them ask, so that the runtime does not get an older one.
func (o preheatOrigin) DigestNow(ctx context.Context, r oci.Ref, tag, authorization string) (digest.Digest, error) {
	if o.sharesTags {
		_, _ = o.tags.Ask(ctx, tags.Name{Registry: r.Registry, Repository: r.Repository, Tag: tag, Runtime: o.HostRuntime(r.Registry)}, 0)
	}
	d, err := o.mirror.DigestNow(ctx, r, tag, authorization)
	return d, preheatError(err)
}

// Manifest reads a manifest as clients do, but always asks the registry what a tag names.
func (o preheatOrigin) Manifest(ctx context.Context, r oci.Ref, reference, authorization string) (preheat.Document, error) {
	ref := r
	if d, err := digest.Parse(reference); err == nil {
		mediaType, data, err := o.mirror.Manifest(ctx, ref, d, authorization)
		return preheat.Document{Digest: d, MediaType: mediaType, Data: data}, preheatError(err)
	}
	d, mediaType, data, err := o.mirror.ManifestNow(ctx, ref, reference, authorization)
	return preheat.Document{Digest: d, MediaType: mediaType, Data: data}, preheatError(err)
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

// preheatBlobs fetches blobs through the exchange, in the background, and keeps manifests. It
// implements preheat.Blobs.
type preheatBlobs struct {
	exchange  *exchange.Exchange
	store     *store.Store
	manifests manifests
	mirror    *mirror.Mirror
}

func (b preheatBlobs) Fetch(ctx context.Context, w preheat.Want, progress func(int64)) error {
	return preheatError(b.exchange.Fetch(ctx, preheatWant(w), progress))
}

func preheatWant(w preheat.Want) exchange.Want {
	return exchange.Want{
		Digest: w.Digest, Size: w.Size, Class: swarm.Background,
		Origin:        wire.OriginOf(w.Ref),
		Authorization: w.Authorization, FromPeers: w.Private && w.Authorization == "",
	}
}

func (b preheatBlobs) Hold(ctx context.Context, r oci.Ref, manifests []digest.Digest) (context.Context, func()) {
	names := slices.Clone(manifests)
	for _, d := range manifests {
		if private, err := store.Scoped(r.Registry, d); err == nil {
			names = append(names, private)
		}
	}
	return b.exchange.Hold(ctx, names...)
}

func (b preheatBlobs) Reserve(ctx context.Context, wants []preheat.Want) error {
	all := make([]exchange.Want, len(wants))
	for i, w := range wants {
		all[i] = preheatWant(w)
	}
	return preheatError(b.exchange.Reserve(ctx, all))
}

func (b preheatBlobs) Has(w preheat.Want) bool {
	name := w.Digest
	if w.Private {
		var err error
		if name, err = store.Scoped(w.Ref.Registry, w.Digest); err != nil {
			return false
		}
	}
	_, ok := b.exchange.Stat(name)
	return ok
}

// Open takes a public copy of a private blob too, as the exchange does.
func (b preheatBlobs) Open(w preheat.Want) (preheat.Blob, error) {
	if name, err := store.Scoped(w.Ref.Registry, w.Digest); w.Private && err == nil {
		if blob, err := b.store.Get(name); err == nil {
			return blob, nil
		}
	}
	blob, err := b.store.Get(w.Digest)
	if err != nil {
		return nil, err
	}
	return blob, nil
}

func (b preheatBlobs) Keep(r oci.Ref, d preheat.Document) error {
	if _, scoped := store.Content(d.Digest); scoped || store.IsFile(d.Digest) {
		return preheat.ErrInvalid
	}
	if err := b.manifests.Put(d.Digest, d.MediaType, d.Data); err != nil {
		return err
	}
	b.mirror.Name(r, d.Digest) // for the catalog of the cache
	return nil
}
