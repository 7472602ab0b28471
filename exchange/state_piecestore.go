package exchange

import (
	"context"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// pieceStore holds the pieces of a pull. It is an onDisk, until diskFailed (window.go) replaces
// that with a window. The caller holds blobState.mu, except for keep, read and refusal.
type pieceStore interface {
	// hasRoom reports whether an origin fetch may go on to piece i now.
	hasRoom(i swarm.PieceIndex) bool
	// keep takes a piece. The results are those of keepPiece.
	keep(ctx context.Context, s *storage, p *pull, piece arrivedPiece) (kept bool, err error)
	// readable returns how far a local reader at offset off may read. part is as in Reader.
	readable(off, end int64, part bool) (ready int64, arriving *arrival)
	// hash returns the attested hash of a piece that is here.
	hash(i swarm.PieceIndex) swarm.Hash
	// read fills b, or its start, with readable bytes at the reader's offset. It returns errMoved if
	// they are gone, and the reader has to wait for them again.
	read(r *Reader, b []byte) (int, error)
	// refusal returns why pieces do not go into the blob's file, or nil while they do.
	refusal() error
	// close frees what the piece store holds, when the pull has finished.
	close()
}

// onDisk holds pieces in the blob's file. storage.go has keep, and reader.go has read.
type onDisk struct{ *blobState }

func (onDisk) hasRoom(swarm.PieceIndex) bool { return true }
func (onDisk) refusal() error                { return nil }
func (onDisk) close()                        {}

func (s onDisk) hash(i swarm.PieceIndex) swarm.Hash {
	switch {
	case s.disk.complete != nil:
		return swarm.Hash(s.disk.complete.Hash(int(i)))
	case s.disk.partial != nil:
		return swarm.Hash(s.disk.partial.Hash(int(i)))
	}
	return swarm.Hash{}
}

// readable returns how far a local reader at offset off may read (ready). The last piece is held
// back until the whole blob is verified. The reader of a part gets the last piece earlier, as long
// as other pieces are missing. If the blob has failed its digest check before, all of it is held
// back (see maxSuspectSize): delivered bytes cannot be taken back, and a client that tries again
// should succeed. If the piece at off is still arriving, readable also returns its arrival. The
// caller holds s.mu.
func (s onDisk) readable(off, end int64, part bool) (ready int64, arriving *arrival) {
	l, have := s.pieces.layout, s.pieces.have
	last := swarm.PieceIndex(l.Pieces() - 1)
	switch {
	case s.phase == verified:
		return end, nil
	case s.phase != filling, s.suspect && !part && s.pieces.size <= maxSuspectSize:
		return off, nil
	case part && s.pieces.count < l.Pieces():
		last++
	}
	ready = off
	// A few pieces ahead are enough: the reader looks again.
	for i := l.Piece(off); ready < end && i < last && have.Has(i) && ready < off+4*l.PieceSize; i++ {
		start, n := l.Span(i)
		ready = start + n
	}
	if i := l.Piece(off); ready == off && i < last {
		if arriving = s.arrivals[i]; arriving != nil {
			ready = max(off, arriving.readable(end))
		}
	}
	return min(ready, end), arriving
}

// currentPieceStore returns the piece store. useWindow may replace it at any time.
func (s *blobState) currentPieceStore() pieceStore {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pieceStore
}

// closePieceStore frees what the piece store holds, when the pull has finished.
func (s *blobState) closePieceStore() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pieceStore.close()
}

// awaitRoom waits until an origin fetch may go on to piece i, or all pieces were dropped since the
// fetch began. It returns false if stop is closed first.
func (s *blobState) awaitRoom(stop <-chan struct{}, restarts int, i swarm.PieceIndex) bool {
	return s.await(stop, func() bool { return s.pieceStore.hasRoom(i) || s.restarts != restarts })
}
