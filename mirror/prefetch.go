package mirror

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/internal/salted"
	"github.com/meshd-project/meshd/mirror/names"
)

const (
	// prefetchFrom is how many layers of an image a client has to request before others are
	// prefetched. After the first one it may want no more.
	prefetchFrom = 2
	// maxPrefetches is how many layers the node prefetches at a time, for all clients together.
	maxPrefetches = 6
	// prefetchIdle is how long a client may request nothing of an image before it counts as gone.
	prefetchIdle = 10 * time.Second
	// maxImagePulls is how many manifests are remembered, each with up to oci.MaxLayers layers.
	maxImagePulls = 128
)

// Prefetcher fetches blobs that clients are expected to request. Implementations are safe for
// concurrent use.
type Prefetcher interface {
	// HasRoom reports whether the cache can hold all these blobs, if it evicts what nobody uses.
	HasRoom(wants []fetch.Request) bool
	// Prefetch begins to bring a blob onto the disk, at a lower priority than blobs that clients
	// wait for. ctx ends when the client is not expected any more. The caller calls wait, which
	// returns when the blob is on disk, the fetch has failed, or ctx has ended.
	Prefetch(ctx context.Context, want fetch.Request) (wait func() error)
	// Expedite keeps a layer that is being fetched from waiting for lower layers.
	Expedite(ref oci.Ref, layer digest.Digest)
}

// prefetcher fetches the upper layers of images while clients pull the lower ones. Clients request
// a few layers at a time and pay round trips for each. The rules:
//
//   - A client is an address, a User-Agent, credentials and a repository. It has read the manifest
//     of an image here, and has requested prefetchFrom whole layers of it.
//   - The layers above the highest one that it has requested are fetched, the lowest first. We
//     assume that the client already has the layers that it has skipped.
//   - Together they have no more bytes than its lookahead allows. Larger layers are left out.
//   - While its requests also fit another image whose manifest it has read, only the layers of
//     both are fetched.
//   - A layer is fetched only with a fresh grant (names.Resolver.MayPrefetch), and only if the cache can
//     hold the rest of the image.
//   - All prefetches end when a request of the client fails or is aborted, when it requests a
//     range, as lazy pullers do, or after prefetchIdle without a request.
//
// It is safe for concurrent use.
type prefetcher struct {
	mesh      atomic.Pointer[Prefetcher] // nil: nothing is prefetched
	names     *names.Resolver
	positions positions
	hasher    salted.Hasher
	slots     chan struct{} // one element for each running prefetch
	workers   sync.WaitGroup

	mu     sync.Mutex   // guards the fields below, and what changes in each imagePull
	pulls  []*imagePull // the oldest first
	closed bool
}

// imagePull is an image whose manifest a client has read, and what it has requested since.
type imagePull struct {
	imageParts
	client   salted.Hash
	manifest digest.Digest
	ctx      context.Context // ends when the client has left
	cancel   context.CancelFunc
	planned  chan struct{} // tells prefetcher.run that the plan or the lookahead has changed
	idle     *time.Timer

	requested map[digest.Digest]bool // layers
	hasConfig bool                   // the client has requested the config
	active    int                    // requests that are being answered
	last      time.Time              // when the last request ended
	plan      []oci.Part             // layers to prefetch, the lowest first
	begun     map[digest.Digest]bool // prefetches; nil until prefetcher.run is started
	lookahead lookahead
}

func newPrefetcher(r *names.Resolver, layers positions) *prefetcher {
	return &prefetcher{names: r, positions: layers, hasher: salted.New(), slots: make(chan struct{}, maxPrefetches)}
}

// UsePrefetcher makes the mirror fetch layers before clients request them.
func (m *Mirror) UsePrefetcher(mesh Prefetcher) { m.prefetcher.mesh.Store(&mesh) }

// clientOf returns who has sent a request.
func (p *prefetcher) clientOf(r *http.Request, c caller) salted.Hash {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return p.hasher.Sum("client", host, r.UserAgent(), c.Auth, c.Ref.Registry, c.Ref.Repository)
}

// remember notes that a client has got a manifest.
func (p *prefetcher) remember(r *http.Request, c caller, doc names.Document) {
	if p.mesh.Load() == nil {
		return
	}
	parts, ok := imagePartsOf(doc)
	if !ok || len(parts.layers) < prefetchFrom {
		return
	}
	client := p.clientOf(r, c)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	for _, pull := range p.pulls {
		if pull.client == client && pull.manifest == doc.Digest {
			pull.touch()
			return
		}
	}
	if len(p.pulls) >= maxImagePulls {
		p.forgetClient(p.pulls[0].client)
	}
	pull := &imagePull{
		imageParts: parts, client: client, manifest: doc.Digest, last: time.Now(),
		planned: make(chan struct{}, 1), requested: make(map[digest.Digest]bool),
	}
	pull.ctx, pull.cancel = context.WithCancel(context.Background())
	pull.idle = time.AfterFunc(prefetchIdle, p.forgetIdle)
	p.pulls = append(p.pulls, pull)
}

// touch restarts the time after which the client counts as gone. The caller holds prefetcher.mu.
func (pull *imagePull) touch() {
	if pull.ctx.Err() == nil {
		pull.last = time.Now()
		pull.idle.Reset(prefetchIdle)
	}
}

// forget ends and removes the pulls for which gone is true. The caller holds p.mu.
func (p *prefetcher) forget(gone func(*imagePull) bool) {
	p.pulls = slices.DeleteFunc(p.pulls, func(pull *imagePull) bool {
		if !gone(pull) {
			return false
		}
		pull.cancel()
		pull.idle.Stop()
		return true
	})
}

// forgetClient forgets all images of a client. If some stayed, they could be mistaken for the
// image that the client is pulling. The caller holds p.mu.
func (p *prefetcher) forgetClient(client salted.Hash) {
	p.forget(func(pull *imagePull) bool { return pull.client == client })
}

func (p *prefetcher) forgetIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forget(func(pull *imagePull) bool { return pull.active == 0 && time.Since(pull.last) >= prefetchIdle })
}

// close ends all prefetches and waits for them.
func (p *prefetcher) close() {
	p.mu.Lock()
	p.closed = true
	p.forget(func(*imagePull) bool { return true })
	p.mu.Unlock()
	p.workers.Wait()
}

// partRequest is a GET of a blob, as the prefetcher follows it.
type partRequest struct {
	p      *prefetcher
	caller caller
	digest digest.Digest
	pulls  []*imagePull // of the client's images that have the blob

	asked  time.Time     // when the mesh was asked for the blob
	waited time.Duration // until the mesh had opened it; 0 if it has not
}

// follow notes the beginning of a GET of a blob. The caller calls end on the result.
func (p *prefetcher) follow(r *http.Request, rq request) partRequest {
	q := partRequest{p: p, caller: rq.caller, digest: rq.digest}
	client := p.clientOf(r, rq.caller)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pull := range p.pulls {
		if pull.client == client && (pull.config == rq.digest || pull.hasLayer(rq.digest)) {
			pull.active++
			q.pulls = append(q.pulls, pull)
		}
	}
	if len(q.pulls) > 0 && r.Header.Get("Range") != "" {
		p.forgetClient(client)
	}
	return q
}

// allowed notes that the client may read the blob, and begins the prefetches that follow from that.
func (q *partRequest) allowed() {
	q.asked = time.Now()
	q.p.mu.Lock()
	defer q.p.mu.Unlock()
	for _, pull := range q.pulls {
		if pull.config == q.digest {
			pull.hasConfig = true
		} else {
			pull.requested[q.digest] = true
		}
	}
	for _, pull := range q.pulls {
		if len(pull.requested) < prefetchFrom || pull.ctx.Err() != nil {
			continue
		}
		pull.makePlan(q.p.pulls)
		if pull.begun == nil {
			pull.begun = make(map[digest.Digest]bool)
			q.p.workers.Go(func() { q.p.run(pull, q.caller) })
		}
		pull.wake()
	}
}

// opened notes that the mesh has begun to deliver the blob.
func (q *partRequest) opened() { q.waited = time.Since(q.asked) }

// end notes the end of the request. served is false if it has failed or the client has left.
func (q *partRequest) end(served bool) {
	q.p.mu.Lock()
	defer q.p.mu.Unlock()
	for _, pull := range q.pulls {
		pull.active--
		pull.touch()
		if served {
			pull.measure(q.digest, q.waited, time.Since(q.asked))
		} else if pull.ctx.Err() == nil {
			q.p.forgetClient(pull.client)
		}
	}
}

// measure tells the lookahead how a blob has come. The caller holds prefetcher.mu.
func (pull *imagePull) measure(d digest.Digest, waited, took time.Duration) {
	if d == pull.config {
		pull.lookahead.noteConfig(waited)
	}
	for _, l := range pull.layers {
		if l.Digest == d && !pull.begun[d] { // a prefetched layer had a head start
			pull.lookahead.noteLayer(l.Size, waited, took)
		}
	}
	pull.wake()
}

// wake makes prefetcher.run look for a layer to begin.
func (pull *imagePull) wake() {
	select {
	case pull.planned <- struct{}{}:
	default:
	}
}

// makePlan chooses the layers to prefetch. all are the pulls of all clients. The caller holds
// prefetcher.mu.
func (pull *imagePull) makePlan(all []*imagePull) {
	above := len(pull.layers)
	for above > 0 && !pull.requested[pull.layers[above-1].Digest] {
		above--
	}
	pull.plan = slices.Clone(pull.layers[above:])
	for _, other := range all {
		if other != pull && pull.mayBeFor(other) {
			pull.plan = slices.DeleteFunc(pull.plan, func(l oci.Part) bool { return !other.hasLayer(l.Digest) })
		}
	}
}

// mayBeFor reports whether the requests that the pull has seen may just as well be for another
// image.
func (pull *imagePull) mayBeFor(other *imagePull) bool {
	if other.client != pull.client || pull.hasConfig && !other.hasConfig {
		return false
	}
	for d := range pull.requested {
		if !other.requested[d] {
			return false
		}
	}
	return true
}

// run begins the prefetches of a pull, one after the other, until the client has left.
func (p *prefetcher) run(pull *imagePull, c caller) {
	for {
		select {
		case p.slots <- struct{}{}:
		case <-pull.ctx.Done():
			return
		}
		if p.beginNext(pull, c) {
			continue
		}
		<-p.slots
		select {
		case <-pull.planned:
		case <-pull.ctx.Done():
			return
		}
	}
}

// beginNext begins to prefetch the next layer of the plan, and frees a slot when that has ended. It
// returns false if there is nothing to begin now.
func (p *prefetcher) beginNext(pull *imagePull, c caller) bool {
	layer, needed, ok := p.next(pull)
	if !ok {
		return false
	}
	want, ok := p.names.MayPrefetch(c, layer)
	if !ok {
		return false
	}
	want.Position = p.positions.of(blobIn{c.Ref, layer})
	mesh := *p.mesh.Load()
	wants := make([]fetch.Request, len(needed))
	for i, l := range needed {
		wants[i] = fetch.Request{Ref: c.Ref, Digest: l.Digest, Size: l.Size, Authorization: want.Authorization}
	}
	if !mesh.HasRoom(wants) {
		return false
	}
	p.mu.Lock()
	pull.begun[layer] = true
	p.mu.Unlock()
	begun, wait := time.Now(), mesh.Prefetch(pull.ctx, want)
	p.workers.Go(func() {
		defer func() { <-p.slots }()
		err := wait()
		if err != nil && pull.ctx.Err() == nil {
			log.Debugw("prefetch failed", "blob", layer, "ref", c.Ref.String(), "err", err)
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		pull.lookahead.notePrefetch(time.Since(begun), err)
	})
	return true
}

// next returns the layer to prefetch next, and all layers that the cache has to hold for the
// client. ok is false if there is none.
func (p *prefetcher) next(pull *imagePull) (layer digest.Digest, needed []oci.Part, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	room := pull.lookahead.bytes()
	for _, l := range pull.layers {
		if pull.begun[l.Digest] && !pull.requested[l.Digest] {
			room -= l.Size
		}
	}
	i := slices.IndexFunc(pull.plan, func(l oci.Part) bool { return !pull.begun[l.Digest] && l.Size <= room })
	if i < 0 || pull.ctx.Err() != nil {
		return "", nil, false
	}
	lowest := slices.IndexFunc(pull.layers, func(l oci.Part) bool { return pull.requested[l.Digest] })
	return pull.plan[i].Digest, pull.layers[lowest:], true
}
