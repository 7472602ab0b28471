package preheat

import (
	"context"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// manifestSource is the part of Origin that resolve needs.
type manifestSource interface {
	Manifest(ctx context.Context, i Image, authorization string) (Document, error)
	Has(ctx context.Context, r oci.Ref, d digest.Digest, authorization string) bool
	Public(ctx context.Context, i Image, authorization string, manifest, blob digest.Digest) bool
}

// ContentsOf lists the manifests and blobs that a pull of an image needs for some platforms. It asks no
// registry: manifest returns the manifest with a tag or digest. Contents.Private is not set.
func ContentsOf(ctx context.Context, i Image, platforms []string, manifest func(ctx context.Context, i Image) (Document, error)) (Contents, error) {
	wanted, err := parsePlatforms(platforms)
	if err != nil {
		return Contents{}, err
	}
	r := resolver{origin: manifestFunc(manifest), platforms: wanted, firstOnly: true}
	return r.resolve(ctx, i)
}

// manifestFunc is a manifestSource that knows only manifests.
type manifestFunc func(ctx context.Context, i Image) (Document, error)

func (f manifestFunc) Manifest(ctx context.Context, i Image, _ string) (Document, error) {
	return f(ctx, i)
}

func (manifestFunc) Has(context.Context, oci.Ref, digest.Digest, string) bool { return true }
func (manifestFunc) Public(context.Context, Image, string, digest.Digest, digest.Digest) bool {
	return true
}
