package mirror

import (
	"context"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/send"
)

// BlobWant asks the mesh for a blob that the client may read.
type BlobWant struct {
	names.Want
	// Off and Len say which bytes the client wants; Len 0 means the whole blob. These bytes are
	// fetched first. Whether the rest of the blob is fetched too is up to the implementation.
	Off, Len int64
	// Ranges are all ranges of the request, in the order in which they will be read. The first one
	// is Off and Len.
	Ranges []byterange.Span
	// ToEnd says that the range names no last byte, as when a client resumes a download.
	ToEnd bool
	// RegistryAway says that the registry has just failed to answer.
	RegistryAway bool
	// ListsMirrors says that the client would ask the mirrors of this host by itself.
	ListsMirrors bool
}

// Blobs gives access to the blobs of the mesh. Implementations are safe for concurrent use.
type Blobs interface {
	// Open returns when the blob's size is known and bytes can be expected, or an error. ctx
	// bounds this call only; the Blob lives until Close. Callers that want the same digest share
	// one fetch, and a caller that leaves does not end it for the others. The implementation
	// retries and replaces sources that fail.
	//
	// An [oci.OriginError] in the error's chain is the registry's own answer and goes to the client.
	// [oci.ErrNotFound], [ErrBusy], [ErrNoSpace], [ErrDraining], [oci.ErrCorrupt] and
	// context.DeadlineExceeded have answers of their own. Any other error means that no source
	// could be reached.
	Open(ctx context.Context, want BlobWant) (Blob, error)
	// Expects reports whether a fetch that has delivered nothing for a while is still worth waiting
	// for, as when the registry pauses or a line is full.
	Expects(ctx context.Context, want BlobWant) bool
	// Stat returns the size of a blob that is complete on the local disk. It costs a map lookup.
	Stat(d digest.Digest) (size int64, ok bool)
}

// Prefetcher fetches blobs that clients are expected to request. Implementations are safe for
// concurrent use.
type Prefetcher interface {
	// HasRoom reports whether the cache can hold all these blobs, if it evicts what nobody uses.
	HasRoom(wants []BlobWant) bool
	// Prefetch begins to bring a blob onto the disk, behind those that clients wait for. ctx ends
	// when the client is not expected any more. The caller calls wait, which returns when the blob
	// is on disk, the fetch has failed, or ctx has ended.
	Prefetch(ctx context.Context, want BlobWant) (wait func() error)
}

// Blob is an open blob, complete or still arriving. Its size is known.
type Blob = send.Content
