package exchange

import (
	"context"
	"hash"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
)

// window is the piece store of a pull whose blob the disk refuses. It streams the blob through
// memory to the local readers, and the core says which pieces to keep (swarm.SetWindow). Pieces
// that are on disk already stay there, and peers get only those.
//
// The store cannot verify such a blob, so each reader checks the digest itself (prove). That is not
// needed if the blob was verified, and the disk then failed to make it durable. A piece that is
// fetched again must then have the same hash as in the verified blob.
type window struct {
	storage *storage
	p       *pull
	err     error        // why the disk refuses the blob
	hashes  []store.Hash // of all pieces, if the blob was verified; else nil

	windowState
}

// diskFailed is called with each error of the store in opening, writing or committing a blob of the
// given size. need is how many bytes did not fit. The pull goes on in a window if it can. If not,
// diskFailed ends it and returns false.
func (s *storage) diskFailed(p *pull, size, need int64, err error) bool {
	s.disk.failed(need, err)
	w, opened := p.state.useWindow(&window{storage: s, p: p, err: err}, size)
	if opened {
		log.Warnw("blob is not stored, streaming it to its readers", "blob", p.digest, "bytes", size, "err", err)
	}
	if w == nil {
		s.storeFailed(p, err)
		return false
	}
	s.storeTask(p, func() {
		p.state.awaitWrites() // so that the core learns of all pieces on disk
		s.tellOpen(p, size, w.streamOnly())
	})
	return true
}

// reported is called when the core learns of a piece. Readers get a piece in memory only from then
// on, because the core has to know who attested each piece when a reader finds a digest mismatch.
// consumed is true if the piece is not here: the window never took it, or has dropped it since.
func (x *Exchange) reported(d digest.Digest, i swarm.PieceIndex, hash swarm.Hash) (consumed bool) {
	p := x.pulls.get(d)
	return p != nil && !p.state.showPiece(i, hash)
}

// keep takes a piece if the core wants it now. It waits until the core has said what it wants.
func (w *window) keep(ctx context.Context, _ *storage, p *pull, piece arrivedPiece) (kept bool, _ error) {
	p.checkArrival(piece)
	return w.take(ctx.Done(), piece), nil
}

func (w *window) read(r *Reader, b []byte) (n int, err error) {
	piece, here := w.pieceAt(r.restarts, r.off)
	l, hash, inMemory := piece.layout, piece.hash, piece.data != nil
	switch {
	case !here:
		return 0, errMoved
	case w.hashes == nil:
		if err := w.prove(r, l, hash, piece.data); err != nil {
			return 0, err
		}
	case inMemory && store.Hash(hash) != w.hashes[l.Piece(r.off)]:
		return 0, w.disprove(r)
	}
	if inMemory {
		n = copy(b, piece.data[r.off%l.PieceSize:])
	} else {
		n, err = r.readFile(b, r.off)
	}
	if inMemory || w.hashes != nil { // else the piece stays on disk
		w.storage.counters.streamed.Add(int64(n))
	}
	return n, err
}

// proof is a reader's own running digest of a blob.
type proof struct {
	sum  hash.Hash
	to   int64      // bytes that went into sum
	last swarm.Hash // the hash of the last piece that went into sum
}

// prove adds the piece at the reader's offset to the reader's running digest, and checks the digest
// after the last piece. data is nil if the piece is in the file. prove first adds the bytes that
// the reader got before the disk was full. Reading those again takes about 0.6 s per GB.
func (w *window) prove(r *Reader, l swarm.Layout, hash swarm.Hash, data []byte) error {
	off, n := l.Span(l.Piece(r.off))
	s, end := &r.proof, off+n
	switch {
	case !r.isWhole() && l.Pieces() > 1:
		return nil // a part cannot prove the whole
	case s.to == end && s.last == hash:
		return nil
	case s.to == end: // the piece was dropped while it was read, and has come back with other bytes
		return w.disprove(r)
	}
	content, _ := store.Content(w.p.digest)
	if s.sum == nil {
		s.sum = content.Algorithm().Hash()
	}
	for s.to < end-int64(len(data)) {
		if err := r.proveFromFile(l); err != nil {
			return err
		}
	}
	_, _ = s.sum.Write(data)
	s.to, s.last = end, hash
	if end == l.Size && digest.NewDigest(content.Algorithm(), s.sum) != content {
		return w.disprove(r)
	}
	return nil
}

// proveFromFile adds the next piece that the running digest lacks from the file.
func (r *Reader) proveFromFile(l swarm.Layout) error {
	off, n := l.Span(l.Piece(r.proof.to))
	buf := r.x.buffers.get(n)
	defer r.x.buffers.put(buf)
	if _, err := r.readFile(buf, off); err != nil {
		return err
	}
	_, _ = r.proof.sum.Write(buf)
	r.proof.to += n
	return nil
}

// disprove tells the core that the blob does not match its digest, unless another reader has. It
// returns errMoved once all pieces are dropped, and the reader goes on as after any restart.
func (w *window) disprove(r *Reader) error {
	p := w.p
	if w.noteMismatch(r.restarts) {
		p.logMismatch()
		w.storage.post(pullEvent{swarm.VerifyFailed{Digest: p.digest, FromMirror: w.storage.mirrors.blame(p)}, p})
	}
	if !p.state.awaitRestart(r.closed, r.restarts) {
		return ErrReaderClosed
	}
	return errMoved
}
