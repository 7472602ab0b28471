package exchange

import (
	"bytes"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// windowState is the part of a blobState that belongs to its window (window.go).
type windowState struct {
	blob *blobState // its lock guards the fields below

	reserved   int64                             // bytes of storage.windows
	pieces     map[swarm.PieceIndex]arrivedPiece // their bytes never change
	now, later swarm.Bitmap                      // as in swarm.SetWindow; empty until the first one
	passedOn   map[uint64]bool                   // readers that have yet to hear of their swarm.PassOn
	disproved  int                               // 1 + blob.restarts at the last digest mismatch
}

// useWindow makes the new window w the piece store of a blob of the given size, unless the pull has
// a window already. It returns the window in use. It returns nil if w.err is not the disk's fault,
// no client reads the blob, memory is short, or no digest can prove the bytes.
func (s *blobState) useWindow(w *window, size int64) (current *window, opened bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if earlier, ok := s.pieceStore.(*window); ok {
		return earlier, false
	}
	defer s.signal()
	l := swarm.LayoutOf(size)
	w.windowState = windowState{blob: s, reserved: swarm.WindowBytes(l), pieces: make(map[swarm.PieceIndex]arrivedPiece), passedOn: make(map[uint64]bool)}
	if s.phase == verified && s.disk.partial != nil {
		s.disk.suspect = true
		for i := range l.Pieces() {
			w.hashes = append(w.hashes, s.disk.partial.Hash(i))
		}
	}
	provable := w.hashes != nil || !store.IsFile(s.digest)
	ended := s.phase == failed || isClosed(s.left)
	if ended || !isDiskError(w.err) || !provable {
		return nil, false
	}
	unread := s.users.closeUnread()
	if unread {
		return nil, false
	}
	hasMemory := w.storage.windows.TryAcquire(w.reserved)
	if !hasMemory {
		return nil, false
	}
	if s.phase == opening {
		s.pieces = newPieces(size, swarm.NewBitmap(l.Pieces()))
	}
	s.phase, s.pieceStore = filling, w
	s.removeStale()
	return w, true
}

// moveWindow notes which pieces the core wants in memory, and drops all others. Without a window it
// does nothing.
func (s *blobState) moveWindow(a swarm.SetWindow) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w, ok := s.pieceStore.(*window)
	if !ok {
		return
	}
	if s.removePieces(a.Passed); w.now.Equal(a.Now) && w.later.Equal(a.Later) {
		return // a reader that was woken would report its offset again, in an endless loop
	}
	w.now, w.later = a.Now, a.Later
	for i := range w.pieces {
		if !a.Now.Has(i) {
			delete(w.pieces, i)
			s.pieces.remove(i)
		}
	}
	s.signal()
}

// passOn fails a reader with the disk's error, so that its caller reads the rest from the origin.
// Without a window it does nothing.
func (s *blobState) passOn(reader uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w, ok := s.pieceStore.(*window); ok {
		w.passedOn[reader] = true
		s.signal()
	}
}

// errorFor returns why a reader cannot go on, or nil. The caller holds s.mu.
func (s *blobState) errorFor(reader uint64) error {
	if w, ok := s.pieceStore.(*window); ok && s.err == nil && w.passedOn[reader] {
		delete(w.passedOn, reader)
		return w.err
	}
	return s.err
}

// showPiece gives readers piece i, if a window has it with that hash. It reports whether the piece
// is here, in memory or on disk.
func (s *blobState) showPiece(i swarm.PieceIndex, hash swarm.Hash) (here bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w, ok := s.pieceStore.(*window); ok {
		if piece, ok := w.piece(i); ok && piece.att.Hash == hash && !s.pieces.have.Has(i) {
			delete(s.arrivals, i) // its missing blocks do not come into the file
			s.addPiece(i, piece.att, piece.from)
		}
		s.signal()
	}
	return s.pieces.have.Has(i)
}

// streamOnly returns the event that tells the core of the window, and which pieces are on disk.
func (w *window) streamOnly() swarm.StreamOnly {
	s := w.blob
	s.mu.Lock()
	defer s.mu.Unlock()
	ev := swarm.StreamOnly{Digest: s.digest, Size: s.pieces.size, Have: s.pieces.have.Clone(), Suspect: w.hashes != nil}
	for i := range w.pieces {
		ev.Have.Clear(i)
	}
	return ev
}

// take copies a piece into memory if the core wants it now. It waits until the core has said what it
// wants, or stop is closed.
func (w *window) take(stop <-chan struct{}, piece arrivedPiece) (kept bool) {
	s, i := w.blob, piece.index
	s.await(stop, func() bool {
		if _, held := w.piece(i); held || s.pieces.have.Has(i) || s.restarts != piece.restarts {
			return true
		}
		if kept = w.now.Has(i); kept {
			piece.data = bytes.Clone(piece.data)
			w.pieces[i] = piece
		}
		return w.now.Len() > 0
	})
	return kept
}

// windowPiece is a piece as a reader of a window finds it.
type windowPiece struct {
	layout swarm.Layout // of the blob
	hash   swarm.Hash   // attested
	data   []byte       // nil if the piece is in the file
}

// pieceAt returns the piece at offset off of the blob. here is false if the piece is missing, or all
// pieces were dropped since restarts had the given value.
func (w *window) pieceAt(restarts int, off int64) (_ windowPiece, here bool) {
	s := w.blob
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.pieces.layout.Piece(off)
	piece, _ := w.piece(i)
	return windowPiece{s.pieces.layout, w.hash(i), piece.data}, s.pieces.have.Has(i) && s.restarts == restarts
}

// noteMismatch notes that a reader has found a digest mismatch, and reports whether it is the first
// to do so since the last restart. restarts is the reader's value of that counter.
func (w *window) noteMismatch(restarts int) (first bool) {
	s := w.blob
	s.mu.Lock()
	defer s.mu.Unlock()
	first = s.restarts == restarts && w.disproved <= restarts
	w.disproved = max(w.disproved, restarts+1)
	return first
}

// piece returns a piece in memory, unless all pieces were dropped since it was asked for. The
// caller holds w.blob.mu.
func (w *window) piece(i swarm.PieceIndex) (arrivedPiece, bool) {
	if piece, ok := w.pieces[i]; ok && piece.restarts == w.blob.restarts {
		return piece, true
	}
	return arrivedPiece{}, false
}

func (w *window) hash(i swarm.PieceIndex) swarm.Hash {
	if piece, ok := w.piece(i); ok {
		return piece.att.Hash
	}
	return onDisk{w.blob}.hash(i)
}

func (w *window) refusal() error { return w.err }

// hasRoom is false while the core wants piece i only later, or has not said what it wants.
func (w *window) hasRoom(i swarm.PieceIndex) bool {
	return w.now.Len() > 0 && (w.now.Has(i) || !w.later.Has(i))
}

func (w *window) close() {
	w.storage.windows.Release(w.reserved)
	w.reserved, w.now = 0, swarm.Bitmap{}
	clear(w.pieces)
}

// readable allows one piece at a time. It allows the last piece too, because read checks the digest
// before it returns any of it.
func (w *window) readable(off, end int64, _ bool) (ready int64, _ *arrival) {
	i := w.blob.pieces.layout.Piece(off)
	if !w.blob.pieces.have.Has(i) {
		return off, nil
	}
	start, n := w.blob.pieces.layout.Span(i)
	return min(start+n, end), nil
}
