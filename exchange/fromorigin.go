package exchange

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/readorder"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/exchange/wire"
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

// peersReadError marks the error of an origin read that this node made for a peer. The error need
// not apply to a local client that has joined meanwhile: the client has other credentials, and may
// read a registry that is not listed.
type peersReadError struct{ error }

func (e peersReadError) Unwrap() error { return e.error }

// storeError marks an error of the store, as opposed to the origin's.
type storeError struct{ err error }

func (e *storeError) Error() string { return e.err.Error() }

// originReads gets pieces from origins, and signs their hashes.
type originReads struct {
	intake
	origin     Origin // nil: this node reads no registry
	notary     notary
	mirrors    *mirrorNotes
	visibility *visibility
	order      readorder.Queues

	rangeLogs *rangeLogs

	// From Config.
	seed      bool
	logins    SeedLogins
	tunnelled func(registry string) bool
	headBlob  func(context.Context, swarm.OriginRef, string, digest.Digest) error

	requests atomic.Int64
	fetched  [len(reasonNames)]atomic.Int64 // bytes, by swarm.Reason
}

// fetchOrigin begins a fetch in the background.
func (rs *originReads) fetchOrigin(ctx context.Context, a swarm.FetchOrigin) {
	p := rs.pulls.getOrStart(a.Digest)
	if p == nil {
		return
	}
	f := &originFetch{originReads: rs, FetchOrigin: a, pull: p, reason: a.Why}
	rs.transfers.start(ctx, p, a.Fetch, f.run)
}

// originFetch is one request to an origin, whose pieces it reads and stores.
type originFetch struct {
	swarm.FetchOrigin
	*originReads
	pull     *pull
	body     OriginBody
	socket   readorder.Socket
	progress progress // reads the body
	layout   swarm.Layout
	restarts int          // of the pull, when the fetch started
	reason   swarm.Reason // for the piece that is being read
	again    bool         // as in OriginBody
}

// run reads from the origin and tells the core how that ended, unless the core has stopped it.
func (f *originFetch) run(ctx context.Context, _ context.CancelCauseFunc) {
	started := time.Now()
	f.pull.logSecondCopy(f.FetchOrigin)
	f.pull.originAsked.CompareAndSwap(nil, &started)
	f.Origin = f.pull.origins.choose(f.Origin)
	_, local := f.pull.origins.use(f.Origin)
	step := f.pull.trace.Begin(tracing.ReadRegistry)
	authorization, err := f.mayRead(ctx, f.pull, f.Origin)
	if err == nil {
		err = f.readOrigin(ctx, authorization)
	}
	step.End(0, err != nil && ctx.Err() == nil)
	stopped := f.transfers.done(ctx, f.Fetch) != nil
	var st *storeError
	switch {
	case stopped:
	case err == nil:
		f.post(swarm.OriginDone{Digest: f.Digest, Fetch: f.Fetch})
	case errors.As(err, &st):
		f.storage.storeFailed(f.pull, st.err)
	default:
		kind, after := f.classify(err)
		if !local {
			err = peersReadError{err}
		}
		hasOther := f.pull.origins.failed(f.Digest, f.Origin, kind, err)
		if !hasOther && dependsOnCredentials(kind) {
			hasOther = f.pull.origins.replaceRefused(f.Origin, authorization)
		}
		if hasOther { // the core tries again, with another origin or other credentials
			kind, after = swarm.OriginUnreachable, 0
		}
		log.Infow("origin failed", "blob", f.Digest, "origin", f.Origin.Registry, "dur", time.Since(started), "err", err)
		f.post(swarm.OriginFailed{Digest: f.Digest, Fetch: f.Fetch, Kind: kind, RetryAfter: after})
	}
}

func (rs *originReads) classify(err error) (swarm.OriginErrorKind, time.Duration) {
	var own *originError
	if errors.As(err, &own) {
		return own.kind, 0
	}
	kind, after := rs.origin.Classify(err)
	if kind < swarm.OriginUnreachable || kind > swarm.OriginInvalid {
		kind = swarm.OriginUnreachable
	}
	return kind, after
}

// readOrigin opens the range that the core wants and streams its pieces into the store.
func (f *originFetch) readOrigin(ctx context.Context, authorization string) error {
	if !isNeeded(f.Why) && f.tunnelled(f.Origin.Registry) {
		return errTunnelled
	}
	if err := f.reserveForPeers(f.First + swarm.PieceIndex(f.Count)); err != nil {
		return err
	}
	off, n := f.originRange()
	q := OriginRequest{Ref: f.Origin, Authorization: authorization, Off: off, N: n}
	body, err := f.request(f.socket.Watch(ctx), f.pull, q, f.ForRanges)
	if err != nil {
		return err
	}
	body.ReadCloser = closeOnce(body.ReadCloser)
	if body.Again && f.Why == swarm.FirstCopy {
		f.again = true
		f.reason = swarm.Unverified
	}
	if size := f.pull.state.openedSize(); body.Size < 0 && size >= 0 {
		body.ReadCloser, body.Size = &sizedBody{body.ReadCloser, size - body.Offset}, size
	}
	if body.Size < 0 {
		if body, err = f.spool(ctx, body); err != nil {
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
	f.post(swarm.OriginSized{Digest: f.Digest, Fetch: f.Fetch, Size: body.Size, Ranges: body.Ranged || n < 0})
	f.restarts, f.layout, err = f.pull.awaitOpen(ctx, body.Size)
	if err != nil {
		return err
	}
	if f.Offset > 0 {
		if f.Offset >= f.layout.Size || f.Offset%f.layout.PieceSize != 0 {
			return &originError{swarm.OriginInvalid, fmt.Sprintf("no piece begins at byte %d", f.Offset)}
		}
		f.First = f.layout.Piece(f.Offset)
	}
	f.body = body
	f.progress = progress{report: func(got int64, held bool) {
		f.tryPost(swarm.OriginProgressed{Digest: f.Digest, Fetch: f.Fetch, Bytes: got, Held: held})
	}}
	return f.copyPieces(ctx)
}

// request asks an origin for bytes of a pull's blob. It sets q.Digest and q.Kind.
func (rs *originReads) request(ctx context.Context, p *pull, q OriginRequest, forRanges bool) (_ OriginBody, err error) {
	q.Digest, err = contentAt(p.digest, q.Ref)
	if err != nil {
		return OriginBody{}, err
	}
	q.Kind = p.origins.contentKind()
	rs.requests.Add(1)
	body, err := rs.mirrors.openOrigin(ctx, rs.origin, p, q, forRanges)
	if err == nil && q.Authorization == "" && !body.Private {
		rs.visibility.markPublic(p.digest)
	}
	return body, err
}

// contentAt returns the digest by which an origin knows a blob. It fails if a peer has combined the
// name of a blob with an origin in another registry.
func contentAt(name digest.Digest, o swarm.OriginRef) (digest.Digest, error) {
	content, _ := store.Content(name)
	if want, _ := store.Name(o.Registry, content); want != name {
		return "", &originError{swarm.OriginRefused, fmt.Sprintf("blob %s is not of registry %s", content, o.Registry)}
	}
	return content, nil
}

// originRange returns the range of bytes to ask the origin for: n bytes from off, or all from off
// if n < 0.
func (f *originFetch) originRange() (off, n int64) {
	size := f.pull.state.openedSize()
	switch {
	case f.Bytes > 0:
		return f.Offset, f.Bytes
	case size < 0:
		return 0, -1
	}
	l := swarm.LayoutOf(size)
	off, _ = l.Span(f.First)
	n = min(int64(f.Count)*l.PieceSize, l.Size-off)
	if f.Count == 0 || n == l.Size {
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
	if err := f.reserveForPeers(end); err != nil { // the response may have told the size, or ignore the range
		return err
	}
	run, done := f.pull.runs.begin(end)
	defer done()
	if f.stateAt(0).Known() { // without a known state, reading in order saves no pass of the hash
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

// reserveForPeers makes room for the pieces before end, before this seed reads them. Peers get only
// pieces that are stored, so without room they would have to read their range a second time.
func (f *originFetch) reserveForPeers(end swarm.PieceIndex) error {
	partial := f.pull.state.partial()
	if !f.seed || partial == nil || !f.pull.users.noneLeft() {
		return nil
	}
	err := partial.ReservePieces(int(f.First), int(end-f.First))
	if err == nil {
		return nil
	}
	goesOn := f.storage.diskFailed(f.pull, partial.Size(), partial.PieceSize(), err)
	if !goesOn {
		return &storeError{err}
	}
	return nil
}

// readPieces reads the pieces before end into buffers, and hands them to hashPieces through the
// channel read.
func (f *originFetch) readPieces(ctx context.Context, run *originRun, end swarm.PieceIndex, read chan<- arrivedPiece) error {
	// The core may not have known the size when it set MayWait. A spool file need not wait either,
	// because reading it does not use the link.
	f.MayWait = f.MayWait && !f.layout.IsSmall() && !f.body.spooled
	response := f.order.Add(f.FetchOrigin, f.body, &f.socket)
	defer response.End()
	body := &portions{Reader: response, setWakeSize: f.socket.SetWakeSize}
	f.progress.Reader = body
	slow := f.Passable
	for i := f.First; i < end; i++ {
		if i > f.First { // clients and other fetches wait for the first piece
			response.AwaitTurn(ctx, f.post)
		}
		if !f.pull.state.awaitRoom(ctx.Done(), f.restarts, i) {
			return ctx.Err()
		}
		f.reason = f.reasonFor(i)
		f.logNewRead(i)
		f.progress.begin(0)
		if _, n := f.layout.Span(i); slow {
			body.expect(n)
		}
		began := time.Now()
		buf, err := f.readPiece(ctx, i, slow)
		if err != nil {
			err = fmt.Errorf("piece %d: %w", i, err)
		} else if int(i) == f.layout.Pieces()-1 {
			err = f.expectEnd()
		}
		if err != nil {
			f.buffers.put(buf)
			return err
		}
		slow = time.Since(began) >= swarm.PassTime
		if buf == nil {
			continue
		}
		if !run.sendToHasher(ctx, arrivedPiece{index: i, restarts: f.restarts, data: buf, from: originSupplier(f.reason)}, read) {
			f.buffers.put(buf)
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

// wrongSize returns the error for a response that has more or fewer bytes than expected. If the
// response is the whole blob, the size that the nodes have assumed is wrong, and wrongSize tells
// the core so. A response without a length shows that only at its end.
func (f *originFetch) wrongSize(than string) error {
	if !f.body.Ranged {
		f.post(swarm.OriginSized{Digest: f.Digest, Fetch: f.Fetch, Size: -1})
	}
	return &originError{swarm.OriginInvalid, fmt.Sprintf("origin sends %s than %d bytes", than, f.layout.Size)}
}

// readPiece reads piece i. If it is slow or memory is short, the piece goes to the disk block by block.
// Otherwise readPiece returns it in a buffer, which the caller has to give back, also after an error.
func (f *originFetch) readPiece(ctx context.Context, i swarm.PieceIndex, slow bool) ([]byte, error) {
	_, n := f.layout.Span(i)
	if !f.body.spooled && (slow || !f.buffers.hasRoom(n)) {
		if a := f.pull.state.originArrival(f, i, f.stateAt(i)); a != nil {
			defer a.leave()
			f.pull.awaitDrop()
			return f.passPiece(ctx, a)
		}
	}
	buf := f.buffers.get(n)
	return buf, f.fill(ctx, buf)
}

// passPiece stores a piece and passes it on block by block as it comes. If the disk stops taking its
// blocks, passPiece returns the whole piece as readPiece does.
func (f *originFetch) passPiece(ctx context.Context, a *arrival) ([]byte, error) {
	buf := f.buffers.get(a.block)
	defer f.buffers.put(buf)
	from := originSupplier(f.reason)
	attest := func(hash swarm.Hash) (wire.Attestation, error) {
		return f.notary.attest(f.Digest, f.layout.Size, a.index, hash)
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
			f.post(swarm.OriginStarted{Digest: f.Digest, Fetch: f.Fetch, Piece: a.index})
		}
	}
	f.noteStored(a.index, a.attested().Hash)
	return nil, nil
}

// finishWhole returns all of a piece whose block at offset at was not stored: the blocks before it from
// the file, and those after it from the origin.
func (f *originFetch) finishWhole(ctx context.Context, a *arrival, at int64, block []byte) ([]byte, error) {
	buf := f.buffers.get(a.n)
	if at > 0 && !a.readBack(buf[:at]) {
		return buf, &originError{swarm.OriginInvalid, "its first blocks were lost or replaced"}
	}
	return buf, f.fill(ctx, buf[at+int64(copy(buf[at:], block)):])
}

// fill reads all of buf from the body. It counts the bytes and keeps to the rate limits, unless the
// body is a spool file, whose bytes were counted and limited when they came from the origin.
func (f *originFetch) fill(ctx context.Context, buf []byte) error {
	if f.body.spooled {
		if _, err := io.ReadFull(f.body, buf); err != nil {
			return &storeError{fmt.Errorf("spool: %w", err)}
		}
		return ctx.Err()
	}
	for got := 0; got < len(buf); {
		n, waited, err := f.readPaced(ctx, f.pull, f.Origin, f.reason, &f.progress, buf[got:])
		f.progress.waited += waited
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

// readPaced reads from the origin within the rate limits, and counts the bytes.
func (rs *originReads) readPaced(ctx context.Context, p *pull, from swarm.OriginRef, why swarm.Reason, body io.Reader, buf []byte) (int, time.Duration, error) {
	n, waited, err := pace.Read(ctx, p.users.class(), body, buf, rs.limits.Origin, rs.limits.Download, rs.limits.Zone.For(from.Registry))
	rs.counters.in.origin.Add(int64(n))
	rs.fetched[why].Add(int64(n))
	p.bytesIn.origin.Add(int64(n))
	return n, waited, err
}

// hashPieces computes the hash of each piece and advances the blob's digest in one pass. That works
// only for pieces in order, from a known state, and is faster only on some processors. hashPieces
// forwards other pieces without a hash.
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
		f.buffers.put(piece.data)
	}
	return err
}

// storePiece hashes a piece unless hashPieces has, attests its hash, stores it, and tells the core.
func (f *originFetch) storePiece(ctx context.Context, piece arrivedPiece) error {
	here, current, _ := f.pull.state.findPiece(f.restarts, piece.index)
	if here || !current {
		f.counters.duplicate.Add(int64(len(piece.data)))
		if here {
			f.tellUnneeded(piece.index, swarm.Hash{})
		}
		return nil
	}
	hash := piece.att.Hash
	if hash == (swarm.Hash{}) {
		hash, piece.step = store.SumPiece(piece.data, store.State{})
	}
	var err error
	if piece.att, err = f.notary.attest(f.Digest, f.layout.Size, piece.index, hash); err != nil {
		return err
	}
	kept, err := f.storage.keepPiece(ctx, f.pull, piece)
	if err != nil {
		return err
	}
	if !kept {
		f.counters.duplicate.Add(int64(len(piece.data)))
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
	f.post(swarm.OriginPiece{Digest: f.Digest, Fetch: f.Fetch, Piece: i, Hash: hash})
}

// tellUnneeded tells the core of a piece that was not kept. There are two cases. The piece may be
// on disk already; the core does not know that, or it would not have asked for the piece. Or the
// piece store has no use for the piece now, and the core has to know that this fetch will not bring
// it again.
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
