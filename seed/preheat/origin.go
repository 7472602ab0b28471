package preheat

import (
	"context"
	"io"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Document is a manifest or index. If it was requested by digest, its content has been checked
// against the digest.
type Document struct {
	Digest    digest.Digest `json:"digest"`
	MediaType string        `json:"media_type"`
	Data      []byte        `json:"data"`
}

// Origin gives access to registries and to the operator's configuration of them. Implementations
// are safe for concurrent use, end with ctx, and retry by themselves. Errors contain no secret.
type Origin interface {
	// Listed reports whether the operator has configured a registry. Jobs may only use those.
	Listed(r oci.Ref) bool
	// Authorization returns the header with the operator's own credentials for a registry, "" if
	// there are none.
	Authorization(ctx context.Context, r oci.Ref) (string, error)
	// Manifest returns the manifest with a tag or digest. It fails with ErrUnknown if there is
	// none, and with ErrDenied if the credentials are not sufficient.
	Manifest(ctx context.Context, i Image, authorization string) (Document, error)
	// Digest returns the digest of the manifest that a tag names. Unless now is true, that may be another
	// node's response and some minutes old. Errors are those of Manifest.
	Digest(ctx context.Context, i Image, authorization string, now bool) (digest.Digest, error)
	// Artifact is like Manifest, for an attestation or a signature. A refusal of it does not count
	// for the image.
	Artifact(ctx context.Context, i Image, authorization string) (Document, error)
	// Referrers lists the referrers of an attestation. The argument now and the errors are as for
	// Digest.
	Referrers(ctx context.Context, attestation Image, authorization string, now bool) (Referrers, error)

	// Has reports whether the registry has a blob. If it does not tell, the result is true.
	Has(ctx context.Context, r oci.Ref, d digest.Digest, authorization string) bool
	// Public reports whether an image that was read with credentials can be read without them.
	// manifest is its digest, and blob that of one of its blobs.
	Public(ctx context.Context, i Image, authorization string, manifest, blob digest.Digest) bool
}

// Want is a blob to fetch.
type Want struct {
	Ref    oci.Ref
	Digest digest.Digest
	Size   int64 // bytes, from the manifest; -1 if unknown
	// Private means that the registry requires credentials for the blob, so it has its private
	// name in the mesh. Without Authorization it is fetched from peers only.
	Private       bool
	Authorization string
}

// Blob is a blob on disk. It stays there until Close.
type Blob interface {
	io.ReaderAt
	io.Closer
	Size() int64
}

// Blobs is this node's store and its access to the mesh. Implementations are safe for concurrent
// use.
type Blobs interface {
	// Fetch gets a blob and returns when it is on disk. Requests of this node's clients take
	// precedence. One goroutine calls progress with the number of bytes on disk; progress must not
	// block. When ctx ends, the fetch stops unless others want the blob too. What has been fetched
	// stays on disk.
	Fetch(ctx context.Context, w Want, progress func(bytes int64)) error
	// Hold returns the context for the calls of Fetch and Reserve that bring one image. Their blobs,
	// and the manifests with these digests, stay on disk until release is called.
	Hold(ctx context.Context, r oci.Ref, manifests []digest.Digest) (_ context.Context, release func())
	// Reserve fails with ErrNoRoom if the cache cannot hold all these blobs at once.
	Reserve(ctx context.Context, wants []Want) error
	// Has reports whether a blob is on disk.
	Has(w Want) bool
	// Open opens a blob that is on disk.
	Open(w Want) (Blob, error)
	// Keep stores a public manifest on disk.
	Keep(r oci.Ref, d Document) error
}
