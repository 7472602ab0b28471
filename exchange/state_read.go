package exchange

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// This file has the queries that readers, uploads and status reports make of a blobState.

// prospect reports whether a reader that starts at offset off can expect bytes; part is true if it
// wants less than the whole blob. size is -1 while unknown. changed is closed at the next change,
// and err is why the pull has failed.
func (s *blobState) prospect(reader uint64, off int64, part bool) (size int64, ready bool, changed <-chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pieces.size, s.expectsBytes(off, part), s.changed, s.errorFor(reader)
}

// expectsBytes reports whether bytes can be expected. The caller holds s.mu.
func (s *blobState) expectsBytes(off int64, part bool) bool {
	switch {
	case s.phase != filling:
		return s.phase == verified
	case off >= s.pieces.size:
		return s.flowing
	case s.pieces.layout.Pieces() == 1: // it is delivered whole or not at all
		end, _ := s.pieceStore.readable(off, off+1, false)
		return end > off
	}
	end, _ := s.pieceStore.readable(off, off+1, true)
	return s.flowing || part && end > off
}

// updateReader sets how far r may read, and from which piece store. changed is nil if the byte at
// r's offset may be read. Otherwise changed is closed when the state changes. If the piece at the
// offset is arriving, one of two results is set too: block is closed when the next block is here,
// and held is how long the blocks are still held back.
func (s *blobState) updateReader(r *Reader) (changed, block <-chan struct{}, held time.Duration, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.errorFor(r.id); err != nil {
		return nil, nil, 0, err
	}
	if s.pieces.size != r.size {
		return nil, nil, 0, fmt.Errorf("read %s: %d bytes, now %d: %w", s.digest, r.size, s.pieces.size, ErrSize)
	}
	if s.hasDroppedFor(r) {
		if r.delivered {
			return nil, nil, 0, fmt.Errorf("read %s: %w", s.digest, ErrRestarted)
		}
		r.restarts, r.proof, r.receipt = s.restarts, proof{}, receipt{}
	}
	if held = s.awaitsVerification(r); held > 0 {
		return s.changed, nil, held, nil
	}
	r.pieceStore, r.pieceSize, r.losses = s.pieceStore, s.pieces.layout.PieceSize, s.disk.losses
	r.ready, r.arriving = s.pieceStore.readable(r.off, r.end, r.part)
	r.ready = s.beforeStale(r, r.ready)
	if s.addToReceipt(&r.receipt, r.start, r.ready); r.ready > r.off {
		return nil, nil, 0, nil
	}
	if r.arriving != nil {
		if held = r.arriving.held(); held == 0 {
			block = r.arriving.watch()
		}
	}
	return s.changed, block, held, nil
}

// hasDroppedFor reports whether bytes that r may have read have been dropped after the read. The
// caller holds s.mu.
func (s *blobState) hasDroppedFor(r *Reader) bool {
	return s.restarts != r.restarts || r.receipt.arrival != nil && r.receipt.arrival.dropped
}

// provenRest returns the piece at r's offset and all later ones, if the blob has matched its digest
// and r has read nothing but that blob. Otherwise it returns nil.
func (s *blobState) provenRest(r *Reader) []span {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.proven == nil || s.hasDroppedFor(r) {
		return nil
	}
	return s.proven[r.off/s.pieces.layout.PieceSize:]
}

// spanOf describes a piece that is here. The caller holds s.mu.
func (s *blobState) spanOf(i swarm.PieceIndex) span {
	off, n := s.pieces.layout.Span(i)
	return span{off, n, s.pieceStore.hash(i)}
}

// addToReceipt notes the complete pieces that have bytes from start up to end. The caller holds
// s.mu.
func (s *blobState) addToReceipt(rc *receipt, start, end int64) {
	l := s.pieces.layout
	for i := l.Piece(start) + swarm.PieceIndex(len(rc.pieces)); s.pieces.have.Has(i); i++ {
		if off, _ := l.Span(i); off >= end {
			break
		}
		rc.pieces = append(rc.pieces, s.spanOf(i))
	}
	if rc.arrival != nil && s.pieces.have.Has(rc.arrival.index) {
		rc.arrival = nil // its blocks have proved right, or it would have been dropped
	}
}

// fileSince returns the pull's file, and whether it has lost no piece since the two counters had the
// given values.
func (s *blobState) fileSince(restarts, losses int) (_ blobFile, current bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.disk.file, s.restarts == restarts && s.disk.losses == losses
}

// awaitRestart waits until all pieces were dropped since restarts had the given value. It returns
// false if stop is closed first.
func (s *blobState) awaitRestart(stop <-chan struct{}, restarts int) bool {
	return s.await(stop, func() bool { return s.restarts != restarts })
}

// openPiece returns a piece that the pull has on disk, or nil if the piece is not there. The
// pull's files stay open until the caller calls pull.release.
func (s *blobState) openPiece(i swarm.PieceIndex) *localPiece {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := &s.disk
	a := s.arrivals[i]
	if d.file == nil || d.suspect || s.phase == failed || !s.pieces.have.Has(i) && (a == nil || a.here == 0) {
		return nil
	}
	piece := &localPiece{blob: s.pieces.size}
	piece.Source, piece.losses = d.file, d.losses
	piece.Off, piece.Size = s.pieces.layout.Span(i)
	switch {
	case a != nil:
		piece.arriving, piece.Source, piece.Arrived, piece.Attested = a, a, a.await, a.attested
		piece.State = a.state
	case d.complete != nil:
		piece.hash, piece.State = d.complete.Hash(int(i)), d.complete.State(int(i))
	case d.partial != nil && d.partial.Have(int(i)):
		piece.hash, piece.proof = d.partial.Hash(int(i)), d.partial.Proof(int(i))
		piece.State = d.partial.State(int(i))
	default:
		return nil
	}
	if !s.users.retain() {
		return nil
	}
	return piece
}

// has reports whether piece i is here.
func (s *blobState) has(i swarm.PieceIndex) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pieces.have.Has(i)
}

// held returns which pieces are here.
func (s *blobState) held() swarm.Bitmap {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pieces.have.Clone()
}

// missing returns which pieces are not here.
func (s *blobState) missing() swarm.Bitmap {
	s.mu.Lock()
	defer s.mu.Unlock()
	missing := swarm.NewBitmap(s.pieces.layout.Pieces())
	for i := range swarm.PieceIndex(missing.Len()) {
		if !s.pieces.have.Has(i) {
			missing.Set(i)
		}
	}
	return missing
}

// awaitMissing waits until the blob is open, or stop is closed. If the blob then has the given size
// and is still being fetched, fills is true, and the result is wanted without the pieces that are
// here.
func (s *blobState) awaitMissing(stop <-chan struct{}, size int64, wanted []swarm.PieceIndex) (_ []swarm.PieceIndex, fills bool) {
	s.await(stop, func() bool {
		if fills = s.phase == filling && s.pieces.size == size; fills {
			wanted = slices.DeleteFunc(wanted, s.pieces.have.Has)
		}
		return s.phase != opening
	})
	return wanted, fills
}

// storeProgress is how far a blob is on its way onto the disk.
type storeProgress struct {
	size    int64           // of the blob; -1 while unknown
	bytes   int64           // that are here, as in pieces.bytes
	err     error           // nil as long as the pull may bring the blob onto the disk
	changed <-chan struct{} // closed at the next change
}

func (s *blobState) storing() storeProgress {
	s.mu.Lock()
	defer s.mu.Unlock()
	return storeProgress{s.pieces.size, s.pieces.bytes(), cmp.Or(s.pieceStore.refusal(), s.err, s.disk.err), s.changed}
}

// describe fills in what the status of a pull says about its pieces.
func (s *blobState) describe(status *Pull) {
	s.mu.Lock()
	defer s.mu.Unlock()
	status.Size, status.Have, status.Streamed = s.pieces.size, s.pieces.bytes(), s.pieceStore.refusal() != nil
	status.Pieces, status.Map = s.pieces.sources()
}

// sources returns a copy of who has sent the pull's pieces.
func (s *blobState) sources() *pieces {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &pieces{size: s.pieces.size, layout: s.pieces.layout, from: slices.Clone(s.pieces.from)}
}

// firstSupplier returns who has sent the first piece.
func (s *blobState) firstSupplier() Supplier {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pieces.supplier(0)
}

// withPieces calls read with the pieces, while it holds the lock. Unlike sources it copies nothing.
func (s *blobState) withPieces(read func(*pieces)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	read(&s.pieces)
}
