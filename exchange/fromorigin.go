package exchange

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sync/errgroup"
)

const (
	// openWait is how long a fetch waits until the blob is open with the size that the origin
	// told.
	openWait = 30 * time.Second
	// storeWorkers is how many goroutines hash and write the pieces of one fetch. One would be
	// slower than the reading.
	storeWorkers = 2
)

// originError is an error that this package itself finds when it reads an origin, as opposed to
// those that Config.Origin returns and classifies.
type originError struct {
	kind swarm.OriginErrorKind
	text string
}

func (e *originError) Error() string { return e.text }

// peersReadError is the error of a read for a peer. A local client that has come meanwhile has other
// credentials, or may read a registry that is not listed.
type peersReadError struct{ error }

func (e peersReadError) Unwrap() error { return e.error }

// storeError marks an error of the store, as opposed to the origin's.
type storeError struct{ err error }

func (e *storeError) Error() string { return e.err.Error() }

// fetchOrigin starts to read pieces from the origin.
func (x *Exchange) fetchOrigin(ctx context.Context, a swarm.FetchOrigin) {
	p := x.pulls.getOrStart(a.Digest)
	if p == nil {
		return
	}
	x.transfers.start(ctx, &x.workers, p, a.Fetch, func(ctx context.Context, _ context.CancelCauseFunc) {
		x.readAndReport(ctx, p, a)
	})
}

// readAndReport reads from the origin and tells the core how that ended, unless the core has stopped
// it.
func (x *Exchange) readAndReport(ctx context.Context, p *pull, a swarm.FetchOrigin) {
	started := time.Now()
	p.logSecondCopy(a)
	p.originAsked.CompareAndSwap(nil, &started)
	a.Origin = p.origins.choose(a.Origin)
	_, local := p.origins.use(a.Origin)
	step := p.trace.Begin(tracing.ReadRegistry)
	authorization, err := x.mayRead(ctx, p, a.Origin)
	if err == nil {
		err = x.readOrigin(ctx, p, a, authorization)
	}
	step.End(0, err != nil && ctx.Err() == nil)
	stopped := x.transfers.done(ctx, a.Fetch) != nil
	var st *storeError
	switch {
	case stopped:
	case err == nil:
		x.post(swarm.OriginDone{Digest: a.Digest, Fetch: a.Fetch})
	case errors.As(err, &st):
		x.storeFailed(p, st.err)
	default:
		kind, after := x.classify(err)
		if !local {
			err = peersReadError{err}
		}
		if p.origins.failed(p.digest, a.Origin, kind, err) || dependsOnCredentials(kind) && p.origins.replaceRefused(a.Origin, authorization) {
			kind, after = swarm.OriginUnreachable, 0 // the core tries again, and the next fetch has another origin or other credentials
		}
		log.Infow("origin failed", "blob", a.Digest, "origin", a.Origin.Registry, "dur", time.Since(started), "err", err)
		x.post(swarm.OriginFailed{Digest: a.Digest, Fetch: a.Fetch, Kind: kind, RetryAfter: after})
	}
}

func (x *Exchange) classify(err error) (swarm.OriginErrorKind, time.Duration) {
	var own *originError
	if errors.As(err, &own) {
		return own.kind, 0
	}
	kind, after := x.origin.Classify(err)
	if kind < swarm.OriginUnreachable || kind > swarm.OriginInvalid {
		kind = swarm.OriginUnreachable
	}
	return kind, after
}

// readOrigin opens the range that the core wants and streams its pieces into the store.
func (x *Exchange) readOrigin(ctx context.Context, p *pull, a swarm.FetchOrigin, authorization string) error {
	if !isNeeded(a.Why) && x.cfg.Tunnelled(a.Origin.Registry) {
		return errTunnelled
	}
	content, err := contentAt(a.Digest, a.Origin)
	if err != nil {
		return err
	}
	if err := x.reserveForPeers(p, a.First, a.First+swarm.PieceIndex(a.Count)); err != nil {
		return err
	}
	off, n := p.originRange(a)
	x.counters.originRequests.Add(1)
	body, err := x.openOrigin(ctx, p, OriginRequest{Ref: a.Origin, Digest: content, Authorization: authorization, Off: off, N: n}, a.ForRanges)
	if err != nil {
		return err
	}
	body.ReadCloser = closeOnce(body.ReadCloser)
	if size := p.state.openedSize(); body.Size < 0 && size >= 0 {
		body.ReadCloser, body.Size = &sizedBody{body.ReadCloser, size - body.Offset}, size
	}
	if body.Size < 0 {
		if body, err = x.spool(ctx, p, a, body); err != nil {
			return err
		}
	}
	defer body.Close()
	switch {
	case body.Offset != off:
		return &originError{swarm.OriginNoRange, fmt.Sprintf("asked from byte %d, origin sends from %d", off, body.Offset)}
	case body.Size > swarm.MaxBlobSize:
		return &originError{swarm.OriginInvalid, fmt.Sprintf("blob of %d bytes", body.Size)}
	}
	x.post(swarm.OriginSized{Digest: a.Digest, Fetch: a.Fetch, Size: body.Size, Ranges: body.Ranged || n < 0})
	restarts, l, err := p.awaitOpen(ctx, body.Size)
	if err != nil {
		return err
	}
	if a.Offset > 0 {
		if a.Offset >= l.Size || a.Offset%l.PieceSize != 0 {
			return &originError{swarm.OriginInvalid, fmt.Sprintf("no piece begins at byte %d", a.Offset)}
		}
		a.First = l.Piece(a.Offset)
	}
	f := originFetch{x: x, pull: p, FetchOrigin: a, body: body, restarts: restarts, layout: l}
	f.progress = progress{Reader: body, report: func(got int64, held bool) {
		x.tryPost(swarm.OriginProgressed{Digest: a.Digest, Fetch: a.Fetch, Bytes: got, Held: held})
	}}
	return f.copyPieces(ctx)
}

// contentAt returns the digest by which an origin knows a blob. The name of a private blob is
// valid for one registry only. contentAt fails if a peer has combined the name with an origin in
// another registry.
func contentAt(d digest.Digest, o swarm.OriginRef) (digest.Digest, error) {
	content, scoped := store.Content(d)
	if id, err := store.Scoped(o.Registry, content); scoped && (err != nil || id != d) {
		return "", &originError{swarm.OriginRefused, fmt.Sprintf("private blob %s is not of registry %s", content, o.Registry)}
	}
	return content, nil
}

// originRange returns the range of bytes to ask the origin for: n bytes from off, or all from off
// if n < 0.
func (p *pull) originRange(a swarm.FetchOrigin) (off, n int64) {
	l, known := p.state.openedLayout()
	switch {
	case a.Bytes > 0:
		return a.Offset, a.Bytes
	case !known:
		return 0, -1
	}
	off, _ = l.Span(a.First)
	n = min(int64(a.Count)*l.PieceSize, l.Size-off)
	if a.Count == 0 || n == l.Size {
		return off, -1 // without a range, which some registries never answer
	}
	return off, n
}

// awaitOpen waits until the blob is open with the given size and the core knows that. It returns
// the pull's restarts at that time, and how the blob is divided into pieces.
func (p *pull) awaitOpen(ctx context.Context, size int64) (restarts int, l swarm.Layout, err error) {
	waiting, cancel := context.WithTimeout(ctx, openWait)
	defer cancel()
	restarts, l, ready, err := p.state.awaitWritable(waiting.Done(), size)
	switch {
	case ready:
		return restarts, l, err
	case ctx.Err() != nil:
		return 0, l, ctx.Err()
	}
	return 0, l, &originError{swarm.OriginInvalid, fmt.Sprintf("origin says %d bytes", size)}
}

// originFetch reads the pieces of an origin's answer and stores them.
type originFetch struct {
	swarm.FetchOrigin
	x        *Exchange
	pull     *pull
	body     OriginBody
	progress progress // reads the body
	layout   swarm.Layout
	restarts int          // of the pull, when the fetch started
	reason   swarm.Reason // for the piece that is being read
}

// copyPieces reads pieces in order while those before them are hashed and stored, so that network and
// disk work at the same time.
func (f *originFetch) copyPieces(ctx context.Context) error {
	end := swarm.PieceIndex(f.layout.Pieces())
	switch {
	case !f.body.Ranged: // the whole blob comes
	case f.Count > 0:
		end = min(end, f.First+swarm.PieceIndex(f.Count))
	case f.Bytes > 0 && f.Offset+f.Bytes < f.layout.Size:
		end = min(end, swarm.PieceIndex((f.Offset+f.Bytes)/f.layout.PieceSize))
	}
	if err := f.x.reserveForPeers(f.pull, f.First, end); err != nil { // the response may have told the size, or ignore the range
		return err
	}
	run, done := f.pull.runs.begin(end)
	defer done()
	if f.stateAt(0).Known() { // else the order saves no pass
		f.pull.runs.awaitTurn(ctx, run, f.First)
	}
	g, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, func() { _ = f.body.Close() })() // a store error ends the reading
	read, hashed := make(chan arrivedPiece, 1), make(chan arrivedPiece, 1)
	g.Go(func() error {
		defer close(read)
		return f.readPieces(ctx, run, end, read)
	})
	g.Go(func() error {
		defer close(hashed)
		f.hashPieces(read, hashed)
		return nil
	})
	for range storeWorkers {
		g.Go(func() error { return f.storePieces(ctx, hashed) })
	}
	return g.Wait()
}

// readPieces reads the pieces before end into buffers, and hands them to hashPieces through the
// channel read.
func (f *originFetch) readPieces(ctx context.Context, run *originRun, end swarm.PieceIndex, read chan<- arrivedPiece) error {
	p, buffers := f.pull, f.x.buffers
	slow := f.Passable
	for i := f.First; i < end; i++ {
		if !p.state.awaitRoom(ctx.Done(), f.restarts, i) {
			return ctx.Err()
		}
		f.reason = f.reasonFor(i)
		f.progress.begin(0)
		began := time.Now()
		buf, err := f.readPiece(ctx, i, slow)
		if err != nil {
			err = fmt.Errorf("piece %d: %w", i, err)
		} else if int(i) == f.layout.Pieces()-1 {
			err = f.expectEnd()
		}
		if err != nil {
			buffers.put(buf)
			return err
		}
		if slow = time.Since(began) >= swarm.PassTime; buf == nil {
			continue
		}
		if !run.handOver(ctx, arrivedPiece{index: i, restarts: f.restarts, data: buf, from: originSupplier(f.reason)}, read) {
			buffers.put(buf)
			return ctx.Err()
		}
	}
	return nil
}

// expectEnd returns an error if the body goes on. Reading up to EOF also frees the connection for the
// next request. How the body ends no longer matters: the blob's digest tells whether all is right.
func (f *originFetch) expectEnd() error {
	var extra [1]byte
	if n, err := f.body.Read(extra[:]); n > 0 {
		return f.wrongSize("more")
	} else if err != nil && err != io.EOF && !errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	return nil
}

// wrongSize returns the error for an answer that has more or fewer bytes than expected. If the answer
// is the whole blob, everybody believed in a wrong size, and wrongSize tells the core. An answer
// without a length shows that only at its end.
func (f *originFetch) wrongSize(than string) error {
	if !f.body.Ranged {
		f.x.post(swarm.OriginSized{Digest: f.Digest, Fetch: f.Fetch, Size: -1})
	}
	return &originError{swarm.OriginInvalid, fmt.Sprintf("origin sends %s than %d bytes", than, f.layout.Size)}
}

// readPiece reads piece i. If it is slow or memory is short, the piece goes to the disk block by block.
// Otherwise readPiece returns it in a buffer, which the caller has to give back, also after an error.
func (f *originFetch) readPiece(ctx context.Context, i swarm.PieceIndex, slow bool) ([]byte, error) {
	_, n := f.layout.Span(i)
	if !f.body.spooled && (slow || !f.x.buffers.hasRoom(n)) {
		if a := f.pull.state.originArrival(f, i, f.stateAt(i)); a != nil {
			defer a.leave()
			f.pull.awaitDrop()
			return f.passPiece(ctx, a)
		}
	}
	buf := f.x.buffers.get(n)
	return buf, f.fill(ctx, buf)
}

// passPiece stores a piece and passes it on block by block as it comes. If the disk stops taking its
// blocks, passPiece returns the whole piece as readPiece does.
func (f *originFetch) passPiece(ctx context.Context, a *arrival) ([]byte, error) {
	buf := f.x.buffers.get(a.block)
	defer f.x.buffers.put(buf)
	from := originSupplier(f.reason)
	attest := func(hash swarm.Hash) (wire.Attestation, error) {
		return f.x.notary.attest(f.Digest, f.layout.Size, a.index, hash)
	}
	for at := int64(0); at < a.n; at += a.block {
		block := buf[:min(a.block, a.n-at)]
		if err := f.fill(ctx, block); err != nil {
			return nil, err
		}
		switch stored, err := a.add(at, block, &from, attest); {
		case err != nil:
			return nil, err
		case !stored:
			return f.finishWhole(ctx, a, at, block)
		case at == 0:
			f.x.post(swarm.OriginStarted{Digest: f.Digest, Fetch: f.Fetch, Piece: a.index})
		}
	}
	f.noteStored(a.index, a.attested().Hash)
	return nil, nil
}

// finishWhole returns all of a piece whose block at offset at was not stored: the blocks before it from
// the file, and those after it from the origin.
func (f *originFetch) finishWhole(ctx context.Context, a *arrival, at int64, block []byte) ([]byte, error) {
	buf := f.x.buffers.get(a.n)
	if at > 0 && !a.readBack(buf[:at]) {
		return buf, &originError{swarm.OriginInvalid, "its first blocks were lost or replaced"}
	}
	return buf, f.fill(ctx, buf[at+int64(copy(buf[at:], block)):])
}

// fill reads all of buf from the body. It counts the bytes and keeps to the rate limits, except for
// a spool file: that was done when its bytes came from the origin.
func (f *originFetch) fill(ctx context.Context, buf []byte) error {
	if f.body.spooled {
		if _, err := io.ReadFull(f.body, buf); err != nil {
			return &storeError{fmt.Errorf("spool: %w", err)}
		}
		return ctx.Err()
	}
	limits := f.x.cfg.Limits
	for got := 0; got < len(buf); {
		n, waited, err := pace.Read(ctx, f.pull.users.class(), &f.progress, buf[got:], limits.Origin, limits.Download)
		f.progress.waited += waited
		f.x.counters.in.origin.Add(int64(n))
		f.x.counters.reasons.fetched[f.reason].Add(int64(n))
		f.pull.bytesIn.origin.Add(int64(n))
		got += n
		switch {
		case errors.Is(err, errShort):
			return f.wrongSize("less")
		case err == io.EOF:
			return &originError{swarm.OriginInvalid, "origin's answer ends early"}
		case errors.Is(err, io.ErrUnexpectedEOF):
			return fmt.Errorf("origin cut off: %w", err)
		case err != nil:
			return err
		}
	}
	return nil
}

// hashPieces hashes each piece for itself and for the blob's digest in one pass. That has to be done
// in order, from a known state, and pays only on some processors. Other pieces go on without a hash.
func (f *originFetch) hashPieces(read <-chan arrivedPiece, hashed chan<- arrivedPiece) {
	var state store.State // at the start of piece next
	var next swarm.PieceIndex
	for piece := range read {
		if piece.index != next || !state.Known() {
			state = f.stateAt(piece.index)
		}
		if state.Known() {
			piece.att.Hash, piece.step = store.SumPiece(piece.data, state)
		}
		state, next = piece.step.End(), piece.index+1
		hashed <- piece
	}
}

// stateAt returns the state of the blob's digest at the start of piece i, if hashPieces can use it.
func (f *originFetch) stateAt(i swarm.PieceIndex) store.State {
	if partial := f.pull.state.partial(); partial != nil && store.StepsAreCheap() {
		return partial.AwaitState(int(i))
	}
	return store.State{}
}

// storePieces stores the pieces that hashPieces sends. After an error it stores no more, and only
// gives the buffers back.
func (f *originFetch) storePieces(ctx context.Context, read <-chan arrivedPiece) error {
	var err error
	for piece := range read {
		if err == nil {
			err = f.storePiece(ctx, piece)
		}
		f.x.buffers.put(piece.data)
	}
	return err
}

// storePiece hashes a piece unless hashPieces has, attests its hash, stores it, and tells the core.
func (f *originFetch) storePiece(ctx context.Context, piece arrivedPiece) error {
	x, p := f.x, f.pull
	here, current, _ := p.state.findPiece(f.restarts, piece.index)
	if here || !current {
		x.counters.duplicate.Add(int64(len(piece.data)))
		if here {
			f.tellUnneeded(piece.index, swarm.Hash{})
		}
		return nil
	}
	hash := piece.att.Hash
	if hash == (swarm.Hash{}) {
		hash = sha256.Sum256(piece.data)
	}
	var err error
	if piece.att, err = x.notary.attest(f.Digest, f.layout.Size, piece.index, hash); err != nil {
		return err
	}
	kept, err := x.keepPiece(ctx, p, piece)
	if err != nil {
		return err
	}
	if !kept {
		x.counters.duplicate.Add(int64(len(piece.data)))
		f.tellUnneeded(piece.index, hash)
		return nil
	}
	f.noteStored(piece.index, hash)
	return nil
}

// noteStored notes that a piece from the origin is stored, and tells the core.
func (f *originFetch) noteStored(i swarm.PieceIndex, hash swarm.Hash) {
	f.pull.origins.sentPiece(f.Origin)
	f.tell(i, hash)
}

func (f *originFetch) tell(i swarm.PieceIndex, hash swarm.Hash) {
	f.x.post(swarm.OriginPiece{Digest: f.Digest, Fetch: f.Fetch, Piece: i, Hash: hash})
}

// tellUnneeded tells the core of a piece that was not kept. Either the piece is on disk already, which
// the core does not know, or it would not have asked for it. Or the keeper has no use for it
// now, and the core has to know that this fetch does not bring it again.
func (f *originFetch) tellUnneeded(i swarm.PieceIndex, hash swarm.Hash) {
	here, current, partial := f.pull.state.findPiece(f.restarts, i)
	switch {
	case !current:
	case here && partial != nil && partial.Have(int(i)):
		f.tell(i, partial.Hash(int(i)))
	case !here:
		f.tell(i, hash)
	}
}

// onceBody is a body that may be closed more than once.
type onceBody struct {
	io.Reader
	close func() error
}

func closeOnce(rc io.ReadCloser) io.ReadCloser { return onceBody{rc, sync.OnceValue(rc.Close)} }

func (b onceBody) Close() error { return b.close() }
