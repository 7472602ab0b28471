package names

import (
	"context"
	"net/http"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/origin"
)

// Registries sends requests to the registries. Like all interfaces of this package, it has to be
// safe for concurrent use. origin.Client describes the methods.
type Registries interface {
	Do(context.Context, origin.Request) (*http.Response, error)
	HeadBlob(context.Context, origin.BlobRequest) (size int64, err error)
	Sent(ref oci.Ref, d digest.Digest, authorization string) bool
	TestLogin(ctx context.Context, registry, login string) origin.LoginResult
	Waiting(registry string) error
	Answers(ctx context.Context, registry string) bool
	Tunnelled(registry string) bool
	BlockedFor(registry string) time.Duration
	NeedsProxy(ctx context.Context, registry string) bool
	NotePull(ref oci.Ref, d digest.Digest, manifest []byte) (report bool)
	ReportPull(ctx context.Context, r origin.Request, d digest.Digest) error
	Listed(registry string) bool
	HostRuntime(registry string) Runtime
	Authorization(ctx context.Context, registry string) (string, error)
}

// Mesh has the sources that a complete node has besides the registries. Each field may be nil.
type Mesh struct {
	Disk      Disk
	Content   Content
	Inventory Inventory
	Witnesses Witnesses
	Pins      Pins
}

// Disk keeps manifests where other nodes find them.
type Disk interface {
	// Get returns a public manifest, which may be damaged, and the media type that it was stored with.
	Get(d digest.Digest) (mediaType string, data []byte, ok bool)
	// Put stores a public manifest.
	Put(d digest.Digest, mediaType string, data []byte) error
	// GetPrivate is Get for a manifest under its private name, which all repositories of a
	// registry share.
	GetPrivate(ref oci.Ref, d digest.Digest) (mediaType string, data []byte, ok bool)
	// UsePrivate delays the eviction of a private manifest as GetPrivate does, without reading it.
	UsePrivate(ref oci.Ref, d digest.Digest)
	// PutPrivate stores a manifest under its private name.
	PutPrivate(ref oci.Ref, d digest.Digest, mediaType string, data []byte) error
}

// Content is what this node and its peers have.
type Content interface {
	// AnyConnected waits until this node has looked for other nodes, and reports whether there are any.
	AnyConnected(ctx context.Context) bool
	// Manifest returns a manifest from this disk or a peer. If no node has it, one node reads it
	// from the registry for all. The resolver verifies the digest.
	Manifest(ctx context.Context, w fetch.Request) ([]byte, error)
	// Publish gives a private blob on this disk its public name, if the registry gives it to
	// anonymous requests. It does nothing if the blob is not here.
	Publish(ctx context.Context, ref oci.Ref, d digest.Digest) error
}

// Inventory tells which blobs and manifests the mesh has completely. It fetches nothing.
type Inventory interface {
	// PrivateName returns the name of a private copy in the mesh. A public copy is named by its
	// digest.
	PrivateName(ref oci.Ref, d digest.Digest) digest.Digest
	// IsHere reports whether this node has a blob.
	IsHere(name digest.Digest) bool
	// Count returns how many blobs are on this node or another, each under any of its names. When ctx
	// ends, it returns how many it has found.
	Count(ctx context.Context, blobs [][]digest.Digest) int
}

// Witnesses are the trusted nodes: this node believes them when they report what a registry has
// said. This node may be among them.
type Witnesses interface {
	// Ask sends a question to the trusted nodes, which pass it to Resolver.Answer. It returns the
	// reports of those that respond.
	Ask(ctx context.Context, q Question) []Report
	// Tell sends news of a name to some trusted nodes, now or when they can be reached. They pass
	// it to Resolver.Hear. Tell does not wait.
	Tell(n Name)
	// TellGrants is Tell for Resolver.HearGrants. n may be a scope, which is not Valid.
	TellGrants(n Name, login Hash, refused bool)
}

// alone stands in for the parts of a Mesh that a node does not have.
type alone struct{}

func (alone) Get(digest.Digest) (string, []byte, bool)                 { return "", nil, false }
func (alone) GetPrivate(oci.Ref, digest.Digest) (string, []byte, bool) { return "", nil, false }
func (alone) UsePrivate(oci.Ref, digest.Digest)                        {}
func (alone) Put(digest.Digest, string, []byte) error                  { return nil }
func (alone) PutPrivate(oci.Ref, digest.Digest, string, []byte) error  { return nil }
func (alone) AnyConnected(context.Context) bool                        { return false }
func (alone) Manifest(context.Context, fetch.Request) ([]byte, error)  { return nil, ErrNotShared }
func (alone) Publish(context.Context, oci.Ref, digest.Digest) error    { return nil }
func (alone) PrivateName(oci.Ref, digest.Digest) digest.Digest         { return "" }
func (alone) IsHere(digest.Digest) bool                                { return false }
func (alone) Count(context.Context, [][]digest.Digest) int             { return 0 }
func (alone) Ask(context.Context, Question) []Report                   { return nil }
func (alone) Tell(Name)                                                {}
func (alone) TellGrants(Name, Hash, bool)                              {}
func (alone) List() []Pin                                              { return nil }
func (alone) Save([]Pin) error                                         { return nil }
