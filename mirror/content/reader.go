package content

import (
	"context"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/send"
)

// Source is a place that content comes from. Implementations are safe for concurrent use.
type Source interface {
	// Open returns when bytes can be expected. ctx bounds only this call.
	Open(ctx context.Context, q fetch.Request) (send.Content, error)
}

// Read is a client's request, and what its handler knows about the client and the origin.
type Read struct {
	// Request needs no Extent, because the plan sets it.
	fetch.Request
	// OpenEnded says that the range names no last byte, as when a client resumes a download.
	OpenEnded bool
	// Git is the name in git that the whole content has to match, or "".
	Git string
	// Link is set if the origin's URL is signed.
	Link *Link

	Origin Source
	// IsOriginDown reports whether the origin has just failed to respond. It may be nil.
	IsOriginDown func() bool
	// BeforeMesh is called before the mesh is asked for the content. It may be nil.
	BeforeMesh func()

	// FirstByteTimeout and StallTimeout are how long the mesh may take for the first byte and for each
	// later one, unless it still expects them. 0 leaves the timeouts to the sources.
	FirstByteTimeout, StallTimeout time.Duration
}

// Link describes a signed URL.
type Link struct {
	Lifetime time.Duration // until it expires
	// Shared says that other requests will find the content under the same name. Without a filter or
	// a digest, the signature is a part of that name.
	Shared bool
	// Busy says that the mesh cannot read ranges now, because it reads all of it in one response.
	Busy bool
}

// Options are the node's settings that change the plan.
type Options struct {
	RangeRest bool // a request for a range of a layer also fetches the rest
	Bucket    bool // a bucket may have the pieces of a range
}

// Reader reads content for clients. It is safe for concurrent use.
type Reader struct {
	joined  atomic.Pointer[joined]
	inParts *lru.Cache[digest.Digest, time.Time] // when a client asked for the first byte of a file
	links   *lru.Cache[digest.Digest, time.Time] // signed URLs read in ranges, and when the mesh last failed for each
}

type joined struct {
	mesh    Mesh
	options Options
}

const (
	maxRemembered = 2048 // files in each cache of a Reader
	// inPartsTTL is how long a client may take from the first byte of a file to its last part.
	inPartsTTL = time.Hour
	// bypassTime is how long the mesh reads no ranges of a link after it has failed to deliver one.
	bypassTime = time.Minute
)

// NewReader returns a Reader that passes everything on from the origins, until Join.
func NewReader() *Reader {
	r := &Reader{
		inParts: lrucache.New[digest.Digest, time.Time](maxRemembered),
		links:   lrucache.New[digest.Digest, time.Time](maxRemembered),
	}
	r.joined.Store(&joined{})
	return r
}

// Join makes content come from the mesh. Clients may be using the Reader already.
func (r *Reader) Join(m Mesh, o Options) { r.joined.Store(&joined{m, o}) }

// Stat returns the size of a public blob that is complete on this disk.
func (r *Reader) Stat(ref oci.Ref, d digest.Digest) (size int64, ok bool) {
	if mesh := r.joined.Load().mesh; mesh != nil {
		return mesh.Stat(ref, d)
	}
	return 0, false
}

// SizeFromRanges returns the size of a blob of which this disk has some ranges, or else -1.
func (r *Reader) SizeFromRanges(q fetch.Request) int64 {
	if mesh := r.joined.Load().mesh; mesh != nil {
		return mesh.SizeFromRanges(q)
	}
	return -1
}

// IsQueued reports whether a late blob of a repository only waits for its turn.
func (r *Reader) IsQueued(ctx context.Context, ref oci.Ref) bool {
	mesh := r.joined.Load().mesh
	return mesh != nil && mesh.IsQueued(ctx, ref)
}

// AwaitTurn waits in the node's queue of fetches, as exchange.Exchange.AwaitTurn does.
func (r *Reader) AwaitTurn(ctx context.Context, q fetch.Request, maxWait time.Duration) (leave func()) {
	mesh := r.joined.Load().mesh
	if mesh == nil || !q.From.Has(fetch.Peers) {
		return func() {}
	}
	return mesh.AwaitTurn(ctx, q, maxWait)
}

// Open returns the content as soon as one of its sources can deliver it. ctx bounds only this call.
func (r *Reader) Open(ctx context.Context, read Read) (*Content, error) {
	node := r.joined.Load()
	if read.IsOriginDown == nil {
		read.IsOriginDown = func() bool { return false }
	}
	if node.mesh == nil {
		read.From &^= fetch.Mesh
	}
	read.OriginDown = read.IsOriginDown()
	c := &Content{reader: r, mesh: node.mesh, read: read, err: exchange.ErrNoProvider}
	c.read.Extent, c.steps = plan(read.Request, r.factsAbout(read, node))
	err := c.openNext(ctx, read.Ranges)
	if err != nil {
		return nil, err
	}
	c.size = c.source.Size()
	return c, nil
}

// factsAbout gathers what the plan needs to know.
func (r *Reader) factsAbout(read Read, node *joined) facts {
	f := facts{Options: node.options, openEnded: read.OpenEnded}
	if !read.From.Has(fetch.Peers) {
		return f
	}
	f.stored = node.mesh.Has(read.Request)
	if read.Kind == fetch.File && !f.stored {
		f.noRoom = !node.mesh.HasRoom([]fetch.Request{read.Request})
	}
	if len(read.Ranges) == 0 {
		return f
	}
	if origin, ok := read.Origin.(partsSource); ok {
		f.sendsParts = origin.sendsParts(read.Ref)
	}
	if read.Kind == fetch.File {
		f.inParts = r.noteRange(read.Request)
	}
	if read.Link != nil {
		failed, repeated, _ := r.links.PeekOrAdd(read.Digest, time.Time{})
		link := *read.Link
		link.Shared = link.Shared || repeated // so the client does not sign each range anew
		link.Busy = link.Busy || time.Since(failed) < bypassTime
		f.link = &link
	}
	return f
}

// noteRange reports whether a client that asks for a range wants the whole file in the end.
// Clients that use many connections ask for the first byte, to learn the size, and then for all
// parts at once. Clients that read only a table or a header of a file begin elsewhere, or want
// more than one byte.
func (r *Reader) noteRange(q fetch.Request) (inParts bool) {
	if first := q.First(); first.Off == 0 && first.Len == 1 {
		r.inParts.Add(q.Digest, time.Now())
	}
	at, _ := r.inParts.Get(q.Digest)
	return time.Since(at) < inPartsTTL
}
