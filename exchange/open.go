package exchange

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/opencontainers/go-digest"
	"go.opentelemetry.io/otel/trace"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
)

// Open finds a blob on disk, joins the fetch that is under way, or starts one. It returns once the
// size is known and bytes can be expected: some have come, or the origin has answered this node. A blob of
// one piece is complete by then. A blob whose length the origin does not tell can take as long as
// some node needs to read all of it.
//
// If the fetch fails, Open returns its error. It returns ErrBusy if too many clients wait, and
// ErrNoProvider if there was no sign of the blob for openTimeout. When ctx ends, Open
// returns the error of ctx, but the fetch goes on. A request that is not private gets only a public
// blob (public.go). Open refuses the name of a blob as the digest, and the name of a file unless the
// kind is fetch.File, so that a client that knows such a name cannot read the blob with it.
func (x *Exchange) Open(ctx context.Context, q fetch.Request) (*Handle, error) {
	h, err := x.openAndWait(ctx, q)
	if err != nil {
		return nil, err
	}
	if err := x.checkPublic(ctx, q, h); err != nil {
		_ = h.Close()
		return nil, err
	}
	return h, nil
}

func (x *Exchange) openAndWait(ctx context.Context, q fetch.Request) (*Handle, error) {
	started := time.Now()
	w := demand{Request: q, waiting: trace.SpanFromContext(ctx)}
	delivery := DeliveryOf(ctx)
	delivery.Open(started)
	for retry := true; ; retry = false {
		h, err := x.open(w)
		if err != nil {
			return nil, err
		}
		h.delivery, h.prefetched = delivery, x.prefetches.opened(h.want.Digest)
		x.store.Want(h.want.Digest)
		if h.pull == nil {
			return h, nil
		}
		_, span := x.cfg.Traces.Start(ctx, "wait for first byte")
		err = h.await(ctx, started)
		span.End()
		if err == nil {
			h.waited = time.Since(started)
			h.readAhead()
			return h, nil
		}
		delivery.Add(Supplier{}, 0, time.Since(started))
		_ = h.Close()
		// The core may have given up the pull just before it heard of this client.
		if !retry || !x.mayConcernOthers(h.pull, err) {
			return nil, fmt.Errorf("open %s: %w", w.Digest, err)
		}
	}
}

// mayConcernOthers reports whether a pull has failed for a reason that may apply only to other
// clients or peers, so that its latest client should try again.
func (x *Exchange) mayConcernOthers(p *pull, err error) bool {
	if errors.Is(err, ErrAbandoned) || errors.As(err, &peersReadError{}) {
		return true
	}
	if x.originReads.origin == nil || !p.origins.areMixed() {
		return false
	}
	kind, _ := x.originReads.classify(err)
	return dependsOnCredentials(kind)
}

// open finds a blob on disk, or joins or starts its pull.
func (x *Exchange) open(w demand) (*Handle, error) {
	if err := w.Digest.Validate(); err != nil {
		return nil, fmt.Errorf("open %q: %w: %w", w.Digest, ErrInvalidDigest, err)
	}
	if _, scoped := store.Content(w.Digest); scoped || store.IsFile(w.Digest) && w.Kind != fetch.File {
		return nil, fmt.Errorf("open %q: %w", w.Digest, ErrInvalidDigest)
	}
	if w.Size > swarm.MaxBlobSize {
		return nil, fmt.Errorf("open %s: %d bytes: %w", w.Digest, w.Size, ErrTooLarge)
	}
	if w.Digest == w.Digest.Algorithm().FromBytes(nil) {
		return &Handle{x: x}, nil
	}
	q := w.Request
	name, err := store.Name(q.Encoded().Registry, q.Digest)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", q.Digest, err)
	}
	w.Digest = name
	h, err := x.openStored(w)
	if errors.Is(err, store.ErrNotFound) && x.adoptFor(q) {
		h, err = x.openStored(w)
	}
	if !errors.Is(err, store.ErrNotFound) {
		return h, err
	}
	h, err = x.joinWithinLimit(w)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", q.Digest, err)
	}
	return h, nil
}

// Stat returns the size of a public blob that is complete on disk.
func (x *Exchange) Stat(ref oci.Ref, d digest.Digest) (size int64, ok bool) {
	name, err := store.Scoped(ref.Encoded().Registry, d)
	if err != nil {
		return 0, false
	}
	if d == d.Algorithm().FromBytes(nil) {
		return 0, true
	}
	info, _ := x.store.Stat(name)
	if !info.Complete || !info.Public {
		return 0, false
	}
	return info.Size, true
}

// Has reports whether Open would find a blob complete on disk.
func (x *Exchange) Has(q fetch.Request) bool {
	info, _ := x.store.Stat(storeName(q))
	return info.Complete
}

func (x *Exchange) openStored(w demand) (*Handle, error) {
	b, err := x.store.Get(w.Digest)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", w.Digest, err)
	}
	return &Handle{x: x, blob: b, size: b.Size(), want: w.forHandle()}, nil
}

// joinWithinLimit calls join, or returns ErrBusy if Config.MaxWaiting handles wait already.
func (x *Exchange) joinWithinLimit(w demand) (*Handle, error) {
	if x.waiting.Add(1) > int64(x.cfg.MaxWaiting) {
		x.waiting.Add(-1)
		return nil, ErrBusy
	}
	h, err := x.join(w)
	if err != nil || h.pull == nil {
		x.waiting.Add(-1)
	}
	return h, err
}

// join adds a client to the pull of a digest, and tells the core what the client wants. If the
// blob has become complete meanwhile, join opens the complete blob.
func (x *Exchange) join(w demand) (*Handle, error) {
	p := x.pulls.getOrStart(w.Digest)
	if p == nil {
		return nil, ErrClosed
	}
	// An earlier pull may have completed the blob between the look at the disk and now.
	if h, err := x.openStored(w); err == nil {
		x.finishUnused(p)
		return h, nil
	}
	rest := x.continuesRanges(w)
	if rest {
		w.Extent = fetch.OnlyRanges
	}
	reader, ok := p.users.join(w)
	if !ok { // the pull is about to end
		<-p.left
		return x.join(w)
	}
	h := &Handle{x: x, pull: p, placeholder: reader, want: w.forHandle()}
	if w.purpose == toRead && w.coversBlob() && !x.rangeLogs.Contains(w.Digest) {
		p.requestedWhole.Store(true)
	}
	h.findRepeats()
	origin := w.origin()
	x.visibility.noteWant(w.Digest, w.want())
	if !origin.Zero() {
		p.origins.add(origin, w.Kind, w.Authorization)
		p.mirrors.noteClient(x.cfg.HasMirror(origin.Registry))
	}
	p.trace.Follow(w.waiting)
	x.storage.introducePartial(w.Digest, w.Size) // so that seeds know these pieces before they read the origin
	wanted := x.factsForCore(p, w)
	wanted.Rest = rest
	if w.purpose == toPrefetch {
		h.placeholder = 0
		x.post(wanted)
		return h, nil
	}
	// If the store has no room, the core hears of it at once, and gives up a blob without readers.
	x.post(inTurn{wanted, swarm.Reading{Digest: w.Digest, Reader: h.placeholder, Off: w.part().off, End: w.part().end, MayPassOn: w.mayPassOn()}})
	if w.holder != "" { // in a large mesh, a search may not find it yet
		x.post(swarm.ProvidersFound{Digest: w.Digest, Peers: []swarm.MemberRef{{ID: swarm.PeerID(w.holder), Zone: x.cfg.Zone}}})
	}
	return h, nil
}

// factsForCore describes a client's demand. The core chooses the kind of session by it.
func (x *Exchange) factsForCore(p *pull, w demand) swarm.Wanted {
	e := swarm.Wanted{
		Digest: w.Digest, Size: max(w.Size, -1), Origin: w.origin(), Class: w.class(),
		Layer:      swarm.Layer(w.Position),
		NoSeeds:    !x.asksSeeds(w),
		OriginAway: w.OriginDown,
		HasMirror:  p.mirrors.ofClient() == hasMirror,
		Small:      w.Kind == fetch.Manifest,
		Sparse:     w.isSparse() && !p.users.partsCover(w.Size),
	}
	e.Oversized = e.Sparse && w.Size > 0 && x.storage.isOversized(p, w.Size)
	if e.Oversized {
		e.Most = x.countRange(w)
	}
	return e
}

// finishUnused ends a pull that join does not need after all, if nobody else uses it.
func (x *Exchange) finishUnused(p *pull) {
	if p.state.isEmpty() && p.users.closeUnused() {
		x.pulls.finish(p)
	}
}
