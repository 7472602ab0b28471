package preheat

import (
	"context"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// manifestSource is the part of Origin that resolve needs.
type manifestSource interface {
	Manifest(ctx context.Context, r oci.Ref, reference, authorization string) (Document, error)
	Has(ctx context.Context, r oci.Ref, d digest.Digest, authorization string) bool
	Public(ctx context.Context, r oci.Ref, d digest.Digest) bool
}

// ContentsOf lists the manifests and blobs of an image for some platforms. It asks no registry:
// manifest returns the manifest with a tag or digest. Contents.Private is not set.
func ContentsOf(ctx context.Context, i Image, platforms []string, manifest func(ctx context.Context, reference string) (Document, error)) (Contents, error) {
	wanted, err := parsePlatforms(platforms)
	if err != nil {
		return Contents{}, err
	}
	return resolve(ctx, manifestFunc(manifest), i, wanted, "")
}

// manifestFunc is a manifestSource that knows only manifests.
type manifestFunc func(ctx context.Context, reference string) (Document, error)

func (f manifestFunc) Manifest(ctx context.Context, _ oci.Ref, reference, _ string) (Document, error) {
	return f(ctx, reference)
}

func (manifestFunc) Has(context.Context, oci.Ref, digest.Digest, string) bool { return true }
func (manifestFunc) Public(context.Context, oci.Ref, digest.Digest) bool      { return true }
