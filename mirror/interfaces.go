package mirror

import (
	"context"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/send"
)

// Runtime is a client for which mirrors of this host name the tags of a registry. What they say is
// kept apart from what the registry says. It is NoRuntime for all other clients.
type Runtime = hostmirrors.Runtime

// NoRuntime is the Runtime of clients for which only the registry names tags.
const NoRuntime = hostmirrors.NoRuntime

// BlobWant asks the mesh for a blob that the client may read.
type BlobWant struct {
	oci.Ref
	Digest digest.Digest
	// Size is the blob's size in bytes if the registry or a manifest of this repository has told
	// it, else -1. A manifest may lie: the size is a hint until the digest is verified.
	Size int64
	// Authorization is the client's own header if the blob is private, "" if anybody may read
	// it. Implementations may send it to Registry and keep it in memory while this want lives,
	// but must not use it for anything else.
	Authorization string
	// FromPeers: the blob is private, but the registry is not to be asked. Authorization is "". A
	// public copy serves too.
	FromPeers bool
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

// Documents keeps manifests on disk. Implementations are safe for concurrent use.
type Documents interface {
	// Get returns a manifest and the media type that it was stored with. The mirror verifies the
	// bytes again and treats a damaged manifest as missing.
	Get(d digest.Digest) (mediaType string, data []byte, ok bool)
	// Put stores a manifest that matches d, in place of an earlier one. If it fails, the mirror
	// asks the registry again later.
	Put(d digest.Digest, mediaType string, data []byte) error
}

// Peers gets manifests from other nodes, so that the registry sends each manifest once.
// Implementations are safe for concurrent use.
type Peers interface {
	// AnyConnected waits until this node has looked for other nodes, and reports whether there are any.
	AnyConnected(ctx context.Context) bool
	// Manifest returns a manifest that the client may read: from this node's disk or from a peer,
	// else from the registry, which one node asks for all. If want has no Registry, only nodes
	// that have got the manifest without credentials are asked. The mirror verifies the digest.
	Manifest(ctx context.Context, want BlobWant) ([]byte, error)
	// Tag returns the manifest that a registry named for a public tag at most maxAge ago. The
	// answer comes from a node that the operator trusts with this.
	Tag(ctx context.Context, ref oci.Ref, name string, runtime Runtime, maxAge time.Duration) (Tag, error)
	// LastTag is like Tag, for an outage: it returns the youngest answer that any trusted node
	// remembers. They ask no registry.
	LastTag(ctx context.Context, ref oci.Ref, name string, runtime Runtime, maxAge time.Duration) (Tag, error)
	// UsesTag tells the trusted nodes that a public tag is in use, so that they know its manifest
	// while the registry is away. d is that manifest, or "". It does not wait.
	UsesTag(ref oci.Ref, name string, runtime Runtime, d digest.Digest)
}
