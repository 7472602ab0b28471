package exchange

import (
	"bytes"
	"context"
	"hash"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
)

// window is the keeper of a pull whose blob the disk refuses. It streams the blob through memory to
// the local readers, and the core says which pieces to keep (swarm.SetWindow). Pieces that are on
// disk already stay there, and peers get only those.
//
// The store cannot verify such a blob, so each reader checks the digest itself (prove). That is not
// needed if the blob was verified, and the disk then failed to make it durable. A piece that has to be
// fetched again must then have its hash in the verified blob.
type window struct {
	x      *Exchange
	p      *pull
	err    error        // why the disk refuses the blob
	hashes []store.Hash // of all pieces, if the blob was verified; else nil

	// pull.mu guards what follows. The bytes of a piece never change.
	reserved   int64 // bytes of Exchange.windows
	pieces     map[swarm.PieceIndex]arrivedPiece
	now, later swarm.Bitmap // as in swarm.SetWindow; empty until the first one
	disproved  int          // 1 + pull.restarts at the last digest mismatch
}

// diskFailed is called with each error of the store in opening, writing or committing a blob of the
// given size. need is how many bytes did not fit. The pull goes on in a window if it can. If not,
// diskFailed ends it and returns false.
func (x *Exchange) diskFailed(p *pull, size, need int64, err error) bool {
	x.disk.failed(need, err)
	w := x.openWindow(p, size, err)
	if w == nil {
		x.storeFailed(p, err)
		return false
	}
	x.storeTask(p, func() {
		p.awaitWrites() // so that the core learns of all pieces on disk
		x.tellOpen(p, size, w.streamOnly())
	})
	return true
}

// openWindow makes a window the pull's keeper, unless it is already. It returns nil if err is not
// the disk's fault, no client reads the blob, memory is short, or no digest can prove the bytes.
func (x *Exchange) openWindow(p *pull, size int64, err error) *window {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w, ok := p.keeper.(*window); ok {
		return w
	}
	defer p.signal()
	l := swarm.LayoutOf(size)
	w := &window{
		x: x, p: p, err: err, reserved: swarm.WindowBytes(l),
		pieces: make(map[swarm.PieceIndex]arrivedPiece),
	}
	if p.phase == verified && p.disk.partial != nil {
		p.disk.suspect = true
		for i := range l.Pieces() {
			w.hashes = append(w.hashes, p.disk.partial.Hash(i))
		}
	}
	provable := w.hashes != nil || !store.IsFile(p.digest)
	if p.phase == failed || isClosed(p.left) || !isDiskError(err) || !provable || p.users.closeUnread() || !x.windows.TryAcquire(w.reserved) {
		return nil
	}
	if p.phase == opening {
		p.pieces = newPieces(size, swarm.NewBitmap(l.Pieces()))
	}
	p.phase, p.keeper = filling, w
	log.Warnw("blob is not stored, streaming it to its readers", "blob", p.digest, "bytes", size, "err", err)
	return w
}

// withWindow calls f with the window of a blob, if it has one. It holds the pull's lock meanwhile.
func (x *Exchange) withWindow(d digest.Digest, f func(*window)) {
	if p := x.pulls.get(d); p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		if w, ok := p.keeper.(*window); ok {
			f(w)
			p.signal()
		}
	}
}

// streamOnly returns the event that tells the core of the window, and which pieces are on disk.
func (w *window) streamOnly() swarm.StreamOnly {
	p := w.p
	p.mu.Lock()
	defer p.mu.Unlock()
	ev := swarm.StreamOnly{Digest: p.digest, Size: p.pieces.size, Have: p.pieces.have.Clone(), Suspect: w.hashes != nil}
	for i := range w.pieces {
		ev.Have.Clear(i)
	}
	return ev
}

// setWindow notes which pieces the core wants in memory, and drops all others.
func (x *Exchange) setWindow(a swarm.SetWindow) {
	x.withWindow(a.Digest, func(w *window) {
		w.now, w.later = a.Now, a.Later
		for i := range w.pieces {
			if !w.now.Has(i) {
				delete(w.pieces, i)
				w.p.pieces.remove(i)
			}
		}
	})
}

// reported is called when the core learns of a piece. Only now do readers get a piece in memory:
// when one of them finds the digest wrong, the core has to know who attested each piece. consumed
// is true if the piece is not here: the window never took it, or it has been dropped since.
func (x *Exchange) reported(d digest.Digest, i swarm.PieceIndex, hash swarm.Hash) (consumed bool) {
	x.withWindow(d, func(w *window) {
		p := w.p
		if piece, ok := w.piece(i); ok && piece.att.Hash == hash && !p.pieces.have.Has(i) {
			delete(p.arrivals, i) // its missing blocks do not come into the file
			p.addPiece(i, piece.att, piece.from)
		}
	})
	p := x.pulls.get(d)
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.pieces.have.Has(i)
}

// piece returns a piece in memory, unless all pieces were dropped since it was asked for. The
// caller holds pull.mu.
func (w *window) piece(i swarm.PieceIndex) (arrivedPiece, bool) {
	if piece, ok := w.pieces[i]; ok && piece.restarts == w.p.restarts {
		return piece, true
	}
	return arrivedPiece{}, false
}

func (w *window) hash(i swarm.PieceIndex) swarm.Hash {
	if piece, ok := w.piece(i); ok {
		return piece.att.Hash
	}
	return onDisk{w.p}.hash(i)
}

func (w *window) refusal() error { return w.err }

// hasRoom is false while the core wants piece i only later, or has not said what it wants.
func (w *window) hasRoom(i swarm.PieceIndex) bool {
	return w.now.Len() > 0 && (w.now.Has(i) || !w.later.Has(i))
}

// keep takes a piece if the core wants it now. It waits until the core has said what it wants.
func (w *window) keep(ctx context.Context, _ *Exchange, piece arrivedPiece) (kept bool, _ error) {
	p, i := w.p, piece.index
	p.checkArrival(piece)
	p.await(ctx.Done(), func() bool {
		if _, held := w.piece(i); held || p.pieces.have.Has(i) || p.restarts != piece.restarts {
			return true
		}
		if kept = w.now.Has(i); kept {
			piece.data = bytes.Clone(piece.data)
			w.pieces[i] = piece
		}
		return w.now.Len() > 0
	})
	return kept, nil
}

func (w *window) close() {
	w.x.windows.Release(w.reserved)
	w.reserved, w.now = 0, swarm.Bitmap{}
	clear(w.pieces)
}

// readable allows one piece at a time, even the last one: read checks it first.
func (w *window) readable(off, end int64, _ bool) (ready int64, _ *arrival) {
	i := w.p.pieces.layout.Piece(off)
	if !w.p.pieces.have.Has(i) {
		return off, nil
	}
	start, n := w.p.pieces.layout.Span(i)
	return min(start+n, end), nil
}

func (w *window) read(r *Reader, b []byte) (n int, err error) {
	p := w.p
	p.mu.Lock()
	l := p.pieces.layout
	i := l.Piece(r.off)
	piece, inMemory := w.piece(i)
	here, hash := p.pieces.have.Has(i) && p.restarts == r.restarts, w.hash(i)
	p.mu.Unlock()
	switch {
	case !here:
		return 0, errMoved
	case w.hashes == nil:
		if err := w.prove(r, l, hash, piece.data); err != nil {
			return 0, err
		}
	case inMemory && store.Hash(hash) != w.hashes[i]:
		return 0, w.disprove(r)
	}
	if inMemory {
		n = copy(b, piece.data[r.off%l.PieceSize:])
	} else {
		n, err = r.readFile(b, r.off)
	}
	if inMemory || w.hashes != nil { // else the piece stays on disk
		w.x.counters.streamed.Add(int64(n))
	}
	return n, err
}

// proof is a reader's own running digest of a blob.
type proof struct {
	sum  hash.Hash
	to   int64      // bytes that went into sum
	last swarm.Hash // of the last piece that did
}

// prove adds the piece at the reader's offset to its running digest, and checks that after the last
// piece. data is nil if the piece is in the file. The digest also lacks what the reader got before the
// disk was full: reading that again takes about 0.6 s per GB.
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
	p.mu.Lock()
	first := p.restarts == r.restarts && w.disproved <= r.restarts
	w.disproved = max(w.disproved, r.restarts+1)
	p.mu.Unlock()
	if first {
		p.logMismatch()
		w.x.post(pullEvent{swarm.VerifyFailed{Digest: p.digest}, p})
	}
	if !p.await(r.closed, func() bool { return p.restarts != r.restarts }) {
		return ErrReaderClosed
	}
	return errMoved
}
