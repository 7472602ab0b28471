package node

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/node/files"
	"github.com/meshd-project/meshd/seed/preheat"
)

// A preheat of a model is one of an image whose registry is preheat.HubRegistry. A private model is read
// from the hub by the node that runs the job, and by no other: they would need to know paths.

// modelOrigin reads the manifests of models. It implements preheat.Origin for preheat.HubRegistry, and
// leaves all other registries to the embedded Origin.
type modelOrigin struct {
	preheat.Origin
	hub       *hub.Hub
	token     func() (string, error) // the operator's Authorization header for the hub, "" if there is none
	manifests manifests
}

func (o modelOrigin) Listed(r oci.Ref) bool {
	return r.Model || o.Origin.Listed(r)
}

func (o modelOrigin) Authorization(ctx context.Context, r oci.Ref) (string, error) {
	if r.Model {
		return o.token()
	}
	return o.Origin.Authorization(ctx, r)
}

func (o modelOrigin) Public(ctx context.Context, r oci.Ref, d digest.Digest) bool {
	if r.Model {
		return o.hub.PublicLayer(r.Repository, d)
	}
	return o.Origin.Public(ctx, r, d)
}

// Manifest implements preheat.Origin. The reference of a model is REVISION or REVISION@DIGEST.
func (o modelOrigin) Manifest(ctx context.Context, r oci.Ref, reference, authorization string) (preheat.Document, error) {
	if !r.Model {
		return o.Origin.Manifest(ctx, r, reference, authorization)
	}
	revision, sum, _ := strings.Cut(reference, "@")
	wanted := digest.Digest(sum)
	if mediaType, data, ok := o.manifests.Get(wanted); ok && wanted != "" {
		return preheat.Document{Digest: wanted, MediaType: mediaType, Data: data}, nil
	}
	data, err := o.hub.Manifest(ctx, r.Repository, revision, authorization)
	if errors.Is(err, hub.ErrRefused) {
		return preheat.Document{}, fmt.Errorf("%w: %w", preheat.ErrDenied, err)
	}
	if err != nil {
		return preheat.Document{}, err
	}
	d := digest.FromBytes(data)
	if wanted != "" && d != wanted {
		return preheat.Document{}, fmt.Errorf("%w: %s of %s has moved", preheat.ErrUnknown, revision, r.Repository)
	}
	return preheat.Document{Digest: d, MediaType: hub.ManifestType, Data: data}, nil
}

// Digest implements preheat.Origin. It reads the manifest, because the hub knows no digests of them.
func (o modelOrigin) Digest(ctx context.Context, r oci.Ref, tag, authorization string) (digest.Digest, error) {
	if !r.Model {
		return o.Origin.Digest(ctx, r, tag, authorization)
	}
	d, err := o.Manifest(ctx, r, tag, authorization)
	return d.Digest, err
}

// modelBlobs fetches the files of models. It implements preheat.Blobs for preheat.HubRegistry, and
// leaves all other registries to the embedded Blobs.
type modelBlobs struct {
	preheat.Blobs
	hub   *hub.Hub
	files *files.Files
}

func (b modelBlobs) Fetch(ctx context.Context, w preheat.Want, progress func(int64)) error {
	if !w.Ref.Model {
		return b.Blobs.Fetch(ctx, w, progress)
	}
	layer, err := b.hub.Layer(w.Ref.Repository, w.Digest, w.Authorization)
	switch {
	case err == nil:
		err = b.files.FetchHub(ctx, layer, progress)
	case w.Private:
		err = b.files.FetchPrivateHub(ctx, w.Digest, w.Size, progress)
	default:
		return fmt.Errorf("%w: %w", preheat.ErrUnknown, err)
	}
	return preheatError(err)
}

func (b modelBlobs) Keep(r oci.Ref, d preheat.Document) error {
	if !r.Model {
		return b.Blobs.Keep(r, d)
	}
	return b.hub.Keep(r.Repository, d.Digest, d.Data)
}
