package exchange

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange/control"
	"github.com/meshd-project/meshd/exchange/dataport"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/blobid"
)

var errTimeout = errors.New("piece took too long")

// pieceError says why a request for a piece failed. It has an error for the log, and the reason in
// the form that the core needs.
type pieceError struct {
	why  swarm.Failure
	wait time.Duration
	load uint8
	err  error
}

func (e *pieceError) Error() string { return failureText(e.why) + ": " + e.err.Error() }
func (e *pieceError) Unwrap() error { return e.err }

func failure(why swarm.Failure, format string, args ...any) *pieceError {
	return &pieceError{why: why, err: fmt.Errorf(format, args...)}
}

// downloads gets pieces from peers.
type downloads struct {
	intake
	self       peer.ID
	peers      *control.Peers
	port       *dataport.Port
	quarantine *quarantine
	// mayTake returns an error if a pull must not take pieces from peers. It may wait.
	mayTake func(context.Context, *pull) error

	speeds peerSpeeds
}

// requestPiece begins a download in the background.
func (ds *downloads) requestPiece(ctx context.Context, a swarm.RequestPiece) {
	p := ds.pulls.get(a.Digest)
	if p == nil {
		return // the pull has just ended
	}
	d := ds.newDownload(p, a)
	ds.transfers.start(ctx, p, pieceRequest{a.To, a.Digest, a.Piece}, d.run)
}

// download is a piece that this node asks a peer for.
type download struct {
	swarm.RequestPiece
	*downloads
	pull     *pull
	from     Supplier     // the peer
	budget   *pace.Budget // nil if the piece stays in the zone
	timeout  *deadline
	restarts int   // of the pull, when the piece was asked for
	size     int64 // of the blob
	n        int64 // bytes of the piece
	inBlocks bool  // blocks are of use before the whole piece is here
	first    int   // the first block that the peer is asked for
	trace    *tracing.Step

	// What the peer answers:
	att   wire.Attestation
	state store.State // of the blob's digest at the start of the piece; not trusted
	late  bool        // the attestation comes after the piece, which is still arriving at the peer
	proof []byte      // what came after the piece
	start int64       // offset in the piece at which the body begins
	body  progress
	// checkpoints follow the piece, and are not trusted. nil: the response has none.
	checkpoints []byte

	received int64 // bytes of the body
}

func (ds *downloads) newDownload(p *pull, a swarm.RequestPiece) *download {
	d := &download{downloads: ds, RequestPiece: a, pull: p}
	d.from = Supplier{Source: fromOtherZone, Peer: peer.ID(d.To)}
	if d.peers.SameZone(d.from.Peer) {
		d.from.Source = fromZone
	}
	if m, _ := d.peers.Lookup(d.from.Peer); d.from.Source != fromZone || m.Detour {
		d.budget = d.limits.Zone
	}
	return d
}

// run fetches the piece, verifies and stores it, and tells the core whether that succeeded.
func (d *download) run(ctx context.Context, cancel context.CancelCauseFunc) {
	if err := d.mayTake(ctx, d.pull); err != nil {
		if d.transfers.done(ctx, pieceRequest{d.To, d.Digest, d.Piece}) == nil {
			d.pull.state.noteStoreFailure(err)
			d.post(pullEvent{swarm.OpenFailed{Digest: d.Digest}, d.pull})
		}
		return
	}
	started := time.Now()
	d.timeout = newDeadline(d.Timeout, func() { cancel(errTimeout) })
	defer d.timeout.stop()
	m, _ := d.peers.Lookup(d.from.Peer)
	d.trace = d.pull.trace.BeginPeer(d.from.Peer, m.Zone, d.from.Source == fromZone)
	err := d.transfer(ctx)
	d.trace.End(d.received, err != nil && ctx.Err() == nil)
	cause := d.transfers.done(ctx, pieceRequest{d.To, d.Digest, d.Piece})
	if err != nil {
		d.reportFailure(err, cause)
		return
	}
	d.post(swarm.PieceArrived{
		Digest: d.Digest, Piece: d.Piece, From: d.To, Hash: d.att.Hash, Attester: d.att.Attester, Took: time.Since(started),
	})
}

// reportFailure tells the core why a piece did not come, unless this node itself has ended the
// transfer. cause is why the transfer's context ended, nil if it has not.
func (d *download) reportFailure(err, cause error) {
	if errors.Is(cause, errCancelled) || errors.Is(cause, ErrClosed) || errors.Is(cause, context.Canceled) {
		return
	}
	ev := swarm.PieceFailed{Digest: d.Digest, Piece: d.Piece, From: d.To, Why: swarm.FailedReset}
	var f *pieceError
	switch {
	case errors.Is(cause, errTimeout):
		ev.Why = swarm.FailedTimeout
	case errors.As(err, &f):
		ev.Why, ev.Wait, ev.Load = f.why, f.wait, f.load
	}
	switch ev.Why {
	case swarm.FailedHash, swarm.FailedProtocol, swarm.FailedAttestation:
		log.Warnw("piece rejected", "blob", d.Digest, "peer", d.from.Peer, "piece", d.Piece, "err", err)
	case swarm.FailedBusy:
	default:
		log.Debugw("piece failed", "blob", d.Digest, "peer", d.from.Peer, "piece", d.Piece, "err", err)
	}
	d.post(ev)
}

// transfer asks the peer for the piece, checks what comes against the signed hashes, and stores
// it.
func (d *download) transfer(ctx context.Context) error {
	p := d.pull
	plan := p.state.planDownload(d.Piece)
	d.restarts, d.size, d.n = plan.restarts, plan.size, plan.n
	divisible := plan.divisible && !d.storage.wholeOnly.has(d.from.Peer)
	d.inBlocks = divisible && (d.Passable || plan.begun)
	if d.inBlocks {
		d.first = plan.first
	}
	if d.n == 0 {
		return failure(swarm.FailedProtocol, "no piece %d in %d bytes", d.Piece, d.size)
	}
	resp, err := d.ask(ctx)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := d.checkHeader(resp); err != nil {
		return err
	}
	d.state = wire.ParseState(resp.Header)
	d.post(swarm.PieceStarted{Digest: d.Digest, Piece: d.Piece, From: d.To})
	d.body = progress{Reader: pieceBody{resp.Body, d.timeout}, report: func(got int64, held bool) {
		d.tryPost(swarm.PieceProgressed{Digest: d.Digest, Piece: d.Piece, From: d.To, Bytes: min(got, d.n), Held: held})
	}}
	d.body.begin(d.start)
	if !d.Follows && d.n >= swarm.MinPieceSize { // a smaller piece measures the latency, not the speed
		d.speeds.begin(peer.ID(d.To), time.Now())
		defer func() { d.speeds.end(peer.ID(d.To), d.received, time.Now()) }()
	}
	d.inBlocks = d.inBlocks || divisible && !d.buffers.hasRoom(d.n)
	if a := p.state.joinArrival(d); a != nil {
		defer a.leave()
		p.awaitDrop()
		return d.receiveBlocks(ctx, a, resp.Body)
	}
	if d.start > 0 {
		return failure(swarm.FailedBusy, "the blocks do not continue those that are here")
	}
	return d.receiveWhole(ctx)
}

// receiveWhole reads all of a piece, and then checks and stores it.
func (d *download) receiveWhole(ctx context.Context) error {
	buf := d.buffers.get(d.n)
	defer d.buffers.put(buf)
	if err := d.read(ctx, buf); err != nil {
		return err
	}
	if err := d.readTrailer(); err != nil {
		return err
	}
	sum := store.NewSummer(d.n, d.state)
	sum.AddWhole(buf, d.checkpoints)
	hash, step := sum.Sum()
	if _, err := d.attest(hash); err != nil {
		d.counters.duplicate.Add(d.n)
		return err
	}
	kept, err := d.storage.keepPiece(ctx, d.pull, arrivedPiece{d.Piece, d.restarts, buf, d.att, step, d.from})
	if err != nil {
		return err
	}
	if !kept {
		d.counters.duplicate.Add(d.n)
		if !d.pull.state.isCurrent(d.restarts) {
			return errCancelled
		}
	}
	return nil
}

// receiveBlocks reads a piece block by block, and stores the blocks as they come. If checkpoints
// follow and memory allows it, the blocks also stay in a buffer, and are hashed at the end.
func (d *download) receiveBlocks(ctx context.Context, a *arrival, body io.Reader) error {
	// Half of the memory is left to pieces that come whole.
	hasRoom := d.buffers.hasRoom(d.n + d.buffers.limit/2)
	gathers := hasRoom && d.checkpoints != nil && d.start == 0
	size := a.block
	switch {
	case gathers:
		size = d.n
	case hasRoom:
		size = max(a.block, chunkSize)
	}
	buf := d.buffers.get(size)
	defer d.buffers.put(buf)
	defer a.releaseBuffer(&d.from)
	for at := d.start; at < d.n; {
		free := buf[:min(size, d.n-at)]
		if gathers {
			free = buf[at:]
		}
		n, err := d.readBlocks(ctx, body, free, a.block)
		if err != nil {
			return err
		}
		b := blocks{at: at, data: free[:n], from: &d.from, attest: d.attest}
		at += n
		if gathers {
			b.gathered, b.checkpoints = buf[:at], d.checkpoints
		}
		if err := d.storeBlocks(a, b); err != nil {
			return err
		}
	}
	return nil
}

// readBlocks waits for one block, and adds those that can be read without waiting. It returns how
// many bytes of buf it has filled.
func (d *download) readBlocks(ctx context.Context, body io.Reader, buf []byte, block int64) (n int64, err error) {
	size := int64(len(buf))
	for {
		end := min(n+block, size)
		if err := d.read(ctx, buf[n:end]); err != nil {
			d.counters.duplicate.Add(n)
			return 0, err
		}
		n = end
		if n == size || dataport.Buffered(body) < block || d.isLimited() {
			return n, nil
		}
	}
}

// isLimited reports whether a rate limit may delay the next read.
func (d *download) isLimited() bool { return d.limits.Download.Rate() > 0 || d.budget.Rate() > 0 }

// storeBlocks adds blocks to the arrival. If they end the piece, it reads the trailer first.
func (d *download) storeBlocks(a *arrival, b blocks) error {
	last := b.end() == d.n
	if last {
		if err := d.readTrailer(); err != nil {
			return err
		}
	}
	resume := d.timeout.pause() // a slow disk is not the peer's fault
	added, err := a.addBlocks(b)
	d.body.waited += resume()
	d.counters.duplicate.Add(int64(len(b.data)) - added)
	switch {
	case err != nil:
		return err
	case added == 0 && !a.has(b.end()-1):
		return failure(swarm.FailedBusy, "byte %d: %w", b.at, errDropped)
	case added == 0 && last: // another transfer was first
		d.att = a.attested()
	case b.at == d.start && !last:
		d.post(swarm.PieceStarted{Digest: d.Digest, Piece: d.Piece, From: d.To, Passable: true})
	}
	return nil
}

// readTrailer reads the checkpoints and the attestation, as far as they follow the piece.
func (d *download) readTrailer() error {
	if _, err := io.ReadFull(&d.body, d.checkpoints); err != nil {
		return failure(swarm.FailedReset, "checkpoints after the piece: %w", err)
	}
	if !d.late {
		return nil
	}
	d.proof = make([]byte, wire.ProofSize)
	if _, err := io.ReadFull(&d.body, d.proof); err != nil {
		return failure(swarm.FailedReset, "attestation after the piece: %w", err)
	}
	return nil
}

// attest returns the attestation of the piece that has come, or an error if it is not for a piece with
// this hash.
func (d *download) attest(hash swarm.Hash) (wire.Attestation, error) {
	if d.late {
		att, err := wire.ParseProof(hash, d.proof)
		if err != nil {
			return att, failure(swarm.FailedProtocol, "attestation after the piece: %w", err)
		}
		d.att = att
		return att, d.checkAttestation(swarm.FailedHash)
	}
	if hash != d.att.Hash {
		return d.att, failure(swarm.FailedHash, "SHA-256 is %x, attested %x", hash[:8], d.att.Hash[:8])
	}
	return d.att, nil
}

// ask asks the peer for the piece. It returns the answer if that brings the piece, and else a
// pieceError.
func (d *download) ask(ctx context.Context) (*http.Response, error) {
	header := http.Header{wire.HeaderProof: {blobid.Proof(d.Digest, string(d.self))}}
	if d.inBlocks {
		wire.SetFirstBlock(header, d.first)
	}
	if d.first == 0 && store.UsesCheckpoints(d.n) {
		wire.SetCheckpoints(header)
	}
	if parent := d.trace.Header(); parent != "" {
		header.Set(tracing.Header, parent)
	}
	resp, err := d.port.GetOn(ctx, peer.ID(d.To), d.Line, wire.PiecePath(d.Digest, d.Piece), header)
	if err != nil {
		return nil, failure(swarm.FailedReset, "request: %w", err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer dataport.Discard(resp)
	switch resp.StatusCode {
	case http.StatusServiceUnavailable:
		f := failure(swarm.FailedBusy, "busy")
		f.wait, f.load = wire.ParseBusy(resp.Header)
		return nil, f
	case http.StatusNotFound:
		return nil, failure(swarm.FailedNotFound, "peer does not have the piece")
	case http.StatusForbidden:
		return nil, failure(swarm.FailedReset, "peer does not know this node as a member")
	}
	return nil, failure(swarm.FailedProtocol, "status %d", resp.StatusCode)
}

// checkHeader checks the length and the attestation of an answer before its body is read.
func (d *download) checkHeader(resp *http.Response) error {
	length := resp.ContentLength
	d.late = d.inBlocks && !wire.HasAttestation(resp.Header)
	if d.late {
		length -= wire.ProofSize
	}
	if wire.HasCheckpoints(resp.Header) {
		d.checkpoints = make([]byte, wire.CheckpointsSize)
		length -= wire.CheckpointsSize
	}
	d.start = int64(d.first) * wire.BlockSize(d.size)
	if length != d.n-d.start {
		why := swarm.FailedProtocol
		if length >= 0 && length <= swarm.MaxPieceSize { // a liar may have told either node a wrong size of the blob
			why = swarm.FailedNotFound
		}
		return failure(why, "%d bytes for a piece of %d", length, d.n)
	}
	if d.late {
		return nil
	}
	var err error
	if d.att, err = wire.ParseAttestation(resp.Header); err != nil {
		return failure(swarm.FailedProtocol, "attestation: %w", err)
	}
	return d.checkAttestation(swarm.FailedProtocol)
}

// checkAttestation checks the signature of the attestation, and whether this node trusts its
// signer. A wrong signature fails the download with the reason given in the parameter wrong.
func (d *download) checkAttestation(wrong swarm.Failure) error {
	if err := checkAttestation(d.att, d.Digest, d.size, d.Piece); err != nil {
		return failure(wrong, "attestation: %w", err)
	}
	signer := peer.ID(d.att.Attester)
	_, isMember := d.peers.Lookup(signer)
	accepted := d.pull.attesters.accepts(d.att.Attester, isMember || signer == d.self)
	if !accepted || !d.quarantine.allowed(signer) {
		return failure(swarm.FailedDistrusted, "attested by %s", signer)
	}
	return nil
}

// read fills buf from the body. If it fails, the bytes that it has read count as received but not
// used (Status.DuplicateBytes).
func (d *download) read(ctx context.Context, buf []byte) error {
	sameZone := d.from.Source == fromZone
	total, ofBlob := d.counters.in.peer(sameZone), d.pull.bytesIn.peer(sameZone)
	for got := 0; got < len(buf); {
		n, waited, err := pace.Read(ctx, d.pull.users.class(), &d.body, buf[got:], d.limits.Download, d.budget)
		d.timeout.extend(waited)
		d.body.waited += waited
		total.Add(int64(n))
		ofBlob.Add(int64(n))
		got += n
		d.received += int64(n)
		if err != nil {
			d.counters.duplicate.Add(int64(got))
			return failure(swarm.FailedReset, "after %d of %d bytes: %w", got, len(buf), err)
		}
	}
	return nil
}
