package exchange

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
	"go.opentelemetry.io/otel/trace"
)

// Want says which blob is wanted, and where it is from.
type Want struct {
	Digest digest.Digest
	Size   int64           // bytes, as a manifest says; -1 while unknown
	Origin swarm.OriginRef // zero: from peers only
	// Authorization is the client's own header for the origin. With it the blob is private: it
	// goes by the name that store.Scoped gives it. It is read from the origin only by seeds with
	// credentials of their own, or by nodes whose own clients have some. If this node has a complete
	// public copy, Open uses that. The header stays in memory until the fetch ends.
	Authorization string
	// FromPeers: the blob is a private one of Origin.Registry, but this node has no credentials
	// for it and gets it from peers only.
	FromPeers bool
	// File: the blob is a file from a URL. Digest is its digest, or a name that store.File made.
	// Origin names this node, because only this node knows the URL.
	File bool
	// NoSeeds keeps seeds from reading the blob: only nodes whose clients want it read it from the
	// origin. Without Authorization the blob keeps its public name all the same.
	NoSeeds bool
	// OriginAway: the origin has just failed to answer, so only peers are worth waiting for.
	OriginAway bool
	// Small: the blob has only some kB, as a manifest does, even if Size is unknown.
	Small bool
	Class swarm.Class
	// Granted: the origin lets the client read the blob. A copy in the store's external directory
	// may be served under this name from now on (store.Adopt), if Config.MayAdopt agrees.
	Granted bool
	// Off and End select a part of the blob: the bytes from Off up to End, or up to the end of the
	// blob if End is 0. This part is fetched first. The rest of the blob follows, unless Sparse is
	// set. Open waits for the part's first byte. A reader of a part may get the blob's last piece
	// while other pieces are missing: the attested hash of that piece is proof enough.
	Off, End int64
	// Sparse: only pieces that readers want to read are fetched, unless another client wants the
	// blob without Sparse, or the parts of all open handles add up to the whole. Size has to be known.
	Sparse bool
	// MayPassOn: the caller can read the part from the origin itself. If the store has no room and no
	// other node supplies the part, Open or the reader fails with the store's error.
	MayPassOn bool

	toDisk   bool       // set by Fetch and Prefetch, which need the blob in the store
	prefetch bool       // set by Prefetch
	holder   peer.ID    // set by Copy: a node of this zone that has the blob
	waiting  trace.Span // of the client
}

// isPart reports whether less than the whole blob is wanted.
func (w Want) isPart() bool { return w.Off > 0 || w.End > 0 }

// isScoped reports whether the blob goes by its private name.
func (w Want) isScoped() bool { return w.FromPeers || w.Authorization != "" }

// end returns End for the core, for which -1 means the end of the blob.
func (w Want) end() int64 {
	if w.End == 0 {
		return -1
	}
	return w.End
}

// Handle is an open blob: of known size, with its bytes on disk or on their way. It keeps the blob
// from eviction.
type Handle struct {
	x    *Exchange
	pull *pull       // nil if the blob was complete at Open
	blob *store.Blob // the complete blob; nil for the empty one
	size int64
	want Want // without its credentials

	delivery   *Delivery     // nil if nobody wants to know
	prefetched *pieces       // who sent the pieces that Prefetch has brought, or nil
	waited     time.Duration // until bytes could be expected; the first reader reports it

	last  *Reader                     // of WriteRange
	probe func(context.Context) error // of MayGiveWay; nil: the blob never gives way

	mu          sync.Mutex
	placeholder uint64 // id of a made-up reader, for the core, until there is a real one; 0: none
	closed      bool
}

// Open finds a blob on disk, joins the fetch that is under way, or starts one. It returns once the
// size is known and bytes can be expected: some have come, or the origin has answered this node. A blob of
// one piece is complete by then. A blob whose length the origin does not tell can take as long as
// some node needs to read all of it.
//
// If the fetch fails, Open returns its error. It returns ErrBusy if too many clients wait, and
// ErrNoProvider if there was no sign of the blob for openTimeout. When ctx ends, Open
// returns the error of ctx, but the fetch goes on. A private blob needs a sha256 digest
// (store.ErrUnsupported). Open refuses the name of a private blob as Want.Digest, and the name of
// a file unless Want.File is set, so that a client that knows such a name cannot read the blob
// with it.
func (x *Exchange) Open(ctx context.Context, w Want) (*Handle, error) {
	started := time.Now()
	w.waiting = trace.SpanFromContext(ctx)
	delivery := DeliveryOf(ctx)
	delivery.Open(started)
	for retry := true; ; retry = false {
		h, err := x.open(w)
		if err != nil {
			return nil, err
		}
		h.delivery, h.prefetched = delivery, x.prefetches.opened(w.name())
		x.store.Want(h.want.Digest)
		if h.pull == nil {
			return h, nil
		}
		_, span := x.cfg.Traces.Start(ctx, "wait for first byte")
		err = h.await(ctx, started)
		span.End()
		if err == nil {
			h.waited = time.Since(started)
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

// mayConcernOthers reports whether a pull has failed for a reason that need not hold for its latest client.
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
func (x *Exchange) open(w Want) (*Handle, error) {
	if err := w.Digest.Validate(); err != nil {
		return nil, fmt.Errorf("open %q: %w: %w", w.Digest, ErrInvalidDigest, err)
	}
	if _, scoped := store.Content(w.Digest); scoped || store.IsFile(w.Digest) && !w.File {
		return nil, fmt.Errorf("open %q: %w", w.Digest, ErrInvalidDigest)
	}
	if w.Size > swarm.MaxBlobSize {
		return nil, fmt.Errorf("open %s: %d bytes: %w", w.Digest, w.Size, ErrTooLarge)
	}
	if w.Digest == w.Digest.Algorithm().FromBytes(nil) {
		return &Handle{x: x}, nil
	}
	if h, err := x.openStored(w); !errors.Is(err, store.ErrNotFound) {
		return h, err
	}
	public := w.Digest
	if w.isScoped() {
		name, err := store.Scoped(w.Origin.Registry, w.Digest)
		if err != nil {
			return nil, fmt.Errorf("open %s: %w", w.Digest, err)
		}
		w.Digest = name
		if h, err := x.openStored(w); !errors.Is(err, store.ErrNotFound) {
			return h, err
		}
		if w.Authorization == "" {
			w.Origin = swarm.OriginRef{}
		}
	}
	if w.Granted && x.cfg.MayAdopt != nil && x.cfg.MayAdopt(public, w) && x.store.Adopt(w.Digest) == nil {
		x.announce(w.Digest, true)
		if h, err := x.openStored(w); !errors.Is(err, store.ErrNotFound) {
			return h, err
		}
	}
	h, err := x.joinWithinLimit(w)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", public, err)
	}
	return h, nil
}

// Stat returns the size of a public blob that is complete on disk.
func (x *Exchange) Stat(d digest.Digest) (size int64, ok bool) {
	if d.Validate() != nil {
		return 0, false
	}
	if _, scoped := store.Content(d); scoped || store.IsFile(d) {
		return 0, false
	}
	if d == d.Algorithm().FromBytes(nil) {
		return 0, true
	}
	info, err := x.store.Stat(d)
	if err != nil || !info.Complete {
		return 0, false
	}
	return info.Size, true
}

func (x *Exchange) openStored(w Want) (*Handle, error) {
	b, err := x.store.Get(w.Digest)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", w.Digest, err)
	}
	w.Authorization, w.waiting = "", nil
	return &Handle{x: x, blob: b, size: b.Size(), want: w}, nil
}

// joinWithinLimit calls join, or returns ErrBusy if Config.MaxWaiting handles wait already.
func (x *Exchange) joinWithinLimit(w Want) (*Handle, error) {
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
func (x *Exchange) join(w Want) (*Handle, error) {
	p := x.pulls.getOrStart(w.Digest)
	if p == nil {
		return nil, ErrClosed
	}
	// An earlier pull may have completed the blob between the look at the disk and now.
	if h, err := x.openStored(w); err == nil {
		x.finishUnused(p)
		return h, nil
	}
	rest := !w.Sparse && x.continuesRanges(w)
	w.Sparse = w.Sparse || rest
	reader, ok := p.users.join(w)
	if !ok { // the pull is about to end
		<-p.left
		return x.join(w)
	}
	h := &Handle{x: x, pull: p, placeholder: reader, want: w}
	h.want.Authorization, h.want.waiting = "", nil
	if !w.Origin.Zero() {
		p.origins.add(w.Origin, w.Authorization)
		p.mirrors.noteClient(x.cfg.HasMirror(w.Origin.Registry))
	}
	p.trace.Follow(w.waiting)
	x.storage.introducePartial(w.Digest, w.Size) // so that seeds know these pieces before they read the origin
	sparse := w.Sparse && !p.users.partsCover(w.Size)
	oversized := sparse && w.Size > 0 && x.storage.isOversized(p, w.Size)
	ownMirror := sparse && !rest && !oversized && p.mirrors.ofClient() == hasMirror // the seed may have none
	wanted := swarm.Wanted{
		Digest: w.Digest, Size: max(w.Size, -1), Origin: w.Origin, Class: w.Class,
		NoSeeds: !x.asksSeeds(w) || ownMirror, Sparse: sparse, Small: w.Small, OriginAway: w.OriginAway,
	}
	if oversized {
		wanted.Oversized, wanted.Most = true, x.countRange(w)
	} else {
		wanted.Rest = rest
	}
	if w.prefetch {
		h.placeholder = 0
		x.post(wanted)
		return h, nil
	}
	// If the store has no room, the core hears of it at once, and gives up a blob without readers.
	x.post(inTurn{wanted, swarm.Reading{Digest: w.Digest, Reader: h.placeholder, Off: w.Off, End: w.end(), MayPassOn: w.MayPassOn}})
	if w.holder != "" { // in a large mesh, a search may not find it yet
		x.post(swarm.ProvidersFound{Digest: w.Digest, Peers: []swarm.MemberRef{{ID: swarm.PeerID(w.holder), Zone: x.cfg.Zone}}})
	}
	return h, nil
}

// finishUnused ends a pull that join does not need after all, if nobody else uses it.
func (x *Exchange) finishUnused(p *pull) {
	if p.state.isEmpty() && p.users.closeUnused() {
		x.pulls.finish(p)
	}
}

// await returns once the blob's size is known and bytes can be expected. It returns an error when
// there has been no sign of the blob for openTimeout, and the core expects none.
func (h *Handle) await(ctx context.Context, started time.Time) error {
	p, most := h.pull, openTimeout
	patience := time.NewTimer(time.Until(started.Add(most)))
	defer patience.Stop()
	for {
		size, ready, changed, err := p.state.prospect(h.placeholder, h.want.Off, h.want.isPart())
		h.size = size
		switch {
		case err != nil:
			return err
		case ready:
			return nil
		}
		select {
		case <-changed:
		case <-patience.C:
			left := time.Until(p.unsized.lastSign().Add(most))
			if left <= 0 && !h.x.expects(ctx, p.digest, h.want.Origin.Zero()) {
				return fmt.Errorf("%w in %v", ErrNoProvider, most)
			}
			patience.Reset(max(left, time.Second))
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Size returns the blob's size in bytes.
func (h *Handle) Size() int64 { return h.size }

// Reader returns a reader of n bytes from offset off, or of all bytes from there if n < 0. Close
// it before the handle.
func (h *Handle) Reader(off, n int64) (*Reader, error) {
	if n < 0 {
		n = h.size - off
	}
	if off < 0 || n < 0 || n > h.size-off {
		return nil, fmt.Errorf("read %d bytes from %d of %d: %w", n, off, h.size, ErrRange)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil, ErrReaderClosed
	}
	r := &Reader{
		x: h.x, pull: h.pull, blob: h.blob, size: h.size, part: h.want.isPart() && n < h.size,
		sparse: h.want.Sparse, mayPassOn: h.want.MayPassOn, start: off, off: off, end: off + n, closed: make(chan struct{}),
		delivery: h.delivery, prefetched: h.prefetched, reported: off,
	}
	if h.prefetched != nil && h.prefetched.size != h.size {
		r.prefetched = nil
	}
	if h.pull != nil {
		r.pieceSize = swarm.LayoutOf(h.size).PieceSize
		r.cautiousUntil = time.Now().Add(h.caution(r) - h.waited)
		r.waited(h.waited)
		h.waited = 0
		r.register()
		h.dropPlaceholder()
	}
	return r, nil
}

// WriteRange writes n bytes from offset off to w as they arrive, or all bytes from there if n < 0.
// It ends with ctx. One goroutine may call it. It closes the reader of the range before only when
// it has the next one, so that the exchange goes on fetching the blob. All ranges of a handle count
// as one answer: if the blob proves wrong after the first, the others fail.
func (h *Handle) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	r, err := h.Reader(off, n)
	if err != nil {
		return err
	}
	if h.closeLast(); h.last != nil {
		r.restarts, r.delivered = h.last.restarts, h.last.delivered
	}
	h.last, r.originHasRest = r, h.originHasRest(ctx)
	defer context.AfterFunc(ctx, func() { _ = r.Close() })()
	if _, err = r.WriteTo(w); errors.Is(err, ErrReaderClosed) && r.off == r.end {
		return nil // the client has hung up after its last byte
	}
	if errors.Is(err, ErrGaveWay) {
		_ = h.Close()
	}
	return err
}

// Unchecked is for a caller that finishes a range from another source after WriteRange has failed.
// The last n bytes that WriteRange has written may be wrong. The caller writes the right bytes to check,
// from the first of these on, before it sends each of them. check fails with ErrRestarted if the client
// has got others.
func (h *Handle) Unchecked() (n int64, check io.Writer) {
	if h.last == nil || h.last.off == h.last.end {
		return 0, io.Discard
	}
	return h.last.unchecked()
}

func (h *Handle) closeLast() {
	if h.last != nil {
		_ = h.last.Close()
	}
}

// dropPlaceholder tells the core that the handle's made-up reader is gone. The caller holds h.mu.
func (h *Handle) dropPlaceholder() {
	if h.placeholder != 0 {
		h.x.post(swarm.ReadClosed{Digest: h.pull.digest, Reader: h.placeholder})
		h.placeholder = 0
	}
}

// Close ends the client's use of the blob. The fetch goes on for other clients.
func (h *Handle) Close() error {
	h.closeLast()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil
	}
	h.closed = true
	h.reportUse()
	if h.pull != nil {
		h.dropPlaceholder()
		h.pull.users.leave(h.want)
		h.pull.release()
		h.x.waiting.Add(-1)
	}
	if h.blob != nil {
		return h.blob.Close()
	}
	return nil
}
