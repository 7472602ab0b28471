package names

import (
	"context"
	"net/http"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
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
	NotePull(ref oci.Ref, d digest.Digest, parts []oci.Part) (report bool)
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
	// Get returns a manifest, which may be damaged, and the media type that it was stored with. All
	// repositories of a registry share one copy. Unless private is true, that has to be public.
	Get(ref oci.Ref, d digest.Digest, private bool) (mediaType string, data []byte, ok bool)
	// Put stores a manifest. Unless private is true, the copy is public from then on.
	Put(ref oci.Ref, d digest.Digest, mediaType string, data []byte, private bool) error
	// Use delays the eviction of a manifest as Get does, without reading it.
	Use(ref oci.Ref, d digest.Digest)
}

// Content is what this node and its peers have.
type Content interface {
	// AnyConnected waits until this node has looked for other nodes, and reports whether there are any.
	AnyConnected(ctx context.Context) bool
	// HasSeeds reports whether the mesh has a seed that could read blobs for this node.
	HasSeeds() bool
	// AwaitTurn waits for at most maxWait until the node has room to fetch one more manifest. The
	// caller calls leave when it has the manifest, or has given up.
	AwaitTurn(ctx context.Context, w fetch.Request, maxWait time.Duration) (leave func())
	// Manifest returns a manifest from this disk or a peer. If no node has it, one node reads it
	// from the registry for all. The resolver verifies the digest.
	Manifest(ctx context.Context, w fetch.Request) ([]byte, error)
	// CheckPublic marks a private blob on this disk as public, if the registry gives it to an
	// anonymous request. It does nothing if the blob is not here.
	CheckPublic(ctx context.Context, ref oci.Ref, d digest.Digest) error
}

// Inventory tells which blobs and manifests the mesh has completely. It fetches nothing.
type Inventory interface {
	// Name returns the name of a blob in the mesh.
	Name(ref oci.Ref, d digest.Digest) digest.Digest
	// IsHere reports whether this node has a blob.
	IsHere(fetch.Copy) bool
	// Count returns how many blobs are on this node or another. When ctx ends, it returns how many it
	// has found.
	Count(ctx context.Context, blobs []fetch.Copy) int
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

func (alone) Get(oci.Ref, digest.Digest, bool) (string, []byte, bool)        { return "", nil, false }
func (alone) Put(oci.Ref, digest.Digest, string, []byte, bool) error         { return nil }
func (alone) Use(oci.Ref, digest.Digest)                                     {}
func (alone) AnyConnected(context.Context) bool                              { return false }
func (alone) AwaitTurn(context.Context, fetch.Request, time.Duration) func() { return func() {} }
func (alone) HasSeeds() bool                                                 { return false }
func (alone) Manifest(context.Context, fetch.Request) ([]byte, error)        { return nil, ErrNotShared }
func (alone) CheckPublic(context.Context, oci.Ref, digest.Digest) error      { return nil }
func (alone) Name(oci.Ref, digest.Digest) digest.Digest                      { return "" }
func (alone) IsHere(fetch.Copy) bool                                         { return false }
func (alone) Count(context.Context, []fetch.Copy) int                        { return 0 }
func (alone) Ask(context.Context, Question) []Report                         { return nil }
func (alone) Tell(Name)                                                      {}
func (alone) TellGrants(Name, Hash, bool)                                    {}
func (alone) List() []Pin                                                    { return nil }
func (alone) Save([]Pin) error                                               { return nil }
