package preheat

import (
	"context"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Reader is the part of Origin that reads manifests and lists.
type Reader interface {
	Manifest(ctx context.Context, i Image, authorization string) (Document, error)
	Referrers(ctx context.Context, attestation Image, authorization string, now bool) (Referrers, error)
}

// manifestSource is the part of Origin that resolve needs.
type manifestSource interface {
	Reader
	Artifact(ctx context.Context, i Image, authorization string) (Document, error)
	Has(ctx context.Context, r oci.Ref, d digest.Digest, authorization string) bool
	Public(ctx context.Context, i Image, authorization string, manifest, blob digest.Digest) bool
}

// ContentsOf lists the manifests and blobs that a pull of an image needs for some platforms. It
// calls reader with an empty authorization. Contents.Private is not set.
func ContentsOf(ctx context.Context, i Image, platforms []string, reader Reader) (Contents, error) {
	wanted, err := parsePlatforms(platforms)
	if err != nil {
		return Contents{}, err
	}
	r := resolver{origin: onlyReader{reader}, platforms: wanted, firstOnly: true}
	return r.resolve(ctx, i)
}

// onlyReader is a manifestSource that knows nothing about blobs.
type onlyReader struct{ Reader }

func (r onlyReader) Artifact(ctx context.Context, i Image, authorization string) (Document, error) {
	return r.Manifest(ctx, i, authorization)
}

func (onlyReader) Has(context.Context, oci.Ref, digest.Digest, string) bool { return true }
func (onlyReader) Public(context.Context, Image, string, digest.Digest, digest.Digest) bool {
	return true
}
