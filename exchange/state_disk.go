package exchange

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// blobFile reads the file of a pull. It returns no bytes that the disk has changed: see
// store.Partial.ReadAt and store.Blob.ReadAt.
type blobFile interface {
	io.ReaderAt
	io.Closer
}

// diskBlob is the blob of a pull on disk. It is a part of blobState.
type diskBlob struct {
	partial  *store.Partial                     // until the blob is complete
	complete *store.Blob                        // after that
	file     blobFile                           // of either one, for readers and uploads
	suspect  bool                               // the commit has failed: peers get nothing more
	repairs  int                                // how often damaged pieces were dropped (repair.go)
	losses   int                                // how often pieces were dropped, for that or another reason
	writes   map[swarm.PieceIndex]chan struct{} // pieces being written; closed when written
	resets   int                                // resets to carry out before another piece is written
	openSize int64                              // size of the blob that the core believes to be open; -1: none
	err      error                              // the store's error that ends the pull
}

// closeFile closes the file that readers and uploads read. The caller holds blobState.mu.
func (d *diskBlob) closeFile() {
	if d.file != nil {
		_ = d.file.Close()
		d.file = nil
	}
}

// partial returns the pull's partial blob in the store, nil if there is none.
func (s *blobState) partial() *store.Partial {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.disk.partial
}

// takePartial takes the partial blob from the pull, and returns it for the caller to close. It
// returns nil if there is none. full is true if the blob has run out of room.
func (s *blobState) takePartial() (partial *store.Partial, full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	partial = s.disk.partial
	s.disk.partial = nil
	full = errors.Is(s.pieceStore.refusal(), store.ErrNoSpace) || errors.Is(s.disk.err, store.ErrNoSpace)
	return partial, full
}

// closeFiles closes what readers and uploads have read, after the last of them has gone.
func (s *blobState) closeFiles() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.closeFile()
	if s.disk.complete != nil {
		_ = s.disk.complete.Close()
		s.disk.complete = nil
	}
}

// noteStoreFailure notes that the store cannot take the blob, and reports whether this is the first
// such failure. Clients that come from now on start another pull.
func (s *blobState) noteStoreFailure(err error) (first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if first = s.disk.err == nil; first {
		s.disk.err = err
	}
	s.users.close()
	return first
}

// storeFailure returns the first error that noteStoreFailure got, nil if there was none.
func (s *blobState) storeFailure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.disk.err
}

// openedSize returns the size of the blob that the pull has room for. It returns -1 if the pull has
// no room yet, for example while the size is unknown. It does not use disk.openSize, because the
// core may start a fetch before that is set.
func (s *blobState) openedSize() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase == opening {
		return -1
	}
	return s.pieces.size
}

// allowWrites notes that the core knows the blob to be open with the given size.
func (s *blobState) allowWrites(size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.openSize = size
	s.signal()
}

// awaitWritable is called by a fetch once the origin has responded. It waits until allowWrites was
// called with the given size, and then lets readers expect bytes. It returns restarts and the
// layout of that moment, or the error of a pull that has failed. ok is false if stop is closed
// first.
func (s *blobState) awaitWritable(stop <-chan struct{}, size int64) (restarts int, l swarm.Layout, ok bool, err error) {
	ok = s.await(stop, func() bool {
		open := s.pieces.size == size && s.disk.openSize == size
		if open && !s.flowing {
			s.flowing = true
			s.signal()
		}
		restarts, l, err = s.restarts, s.pieces.layout, s.err
		return open || err != nil
	})
	return restarts, l, ok, err
}

// findPiece reports whether piece i is here and not stale, and whether restarts is still current.
// partial is the partial blob of that moment, or nil.
func (s *blobState) findPiece(restarts int, i swarm.PieceIndex) (here, current bool, partial *store.Partial) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pieces.have.Has(i) && !s.ranges.stale.Has(i), s.restarts == restarts, s.disk.partial
}

// mayWrite reports whether piece i is missing and can go into the blob's file. The caller holds
// s.mu.
func (s *blobState) mayWrite(i swarm.PieceIndex) bool {
	return s.phase == filling && s.pieceStore.refusal() == nil && !s.pieces.have.Has(i)
}

// claimWrite makes the caller the only writer of a piece, waiting for another writer to finish. It
// returns the partial blob to write to, or nil if the piece is here already or cannot be written
// any more. The claim ends with endPieceWrite or arrival.endBlockWrite.
func (s *blobState) claimWrite(restarts int, i swarm.PieceIndex) *store.Partial {
	for {
		s.mu.Lock()
		if s.restarts != restarts || !s.mayWrite(i) {
			s.mu.Unlock()
			return nil
		}
		wait := s.disk.writes[i]
		if s.disk.resets > 0 {
			wait = s.changed
		}
		if wait == nil {
			s.disk.writes[i] = make(chan struct{})
			partial := s.disk.partial
			s.mu.Unlock()
			return partial
		}
		s.mu.Unlock()
		<-wait
	}
}

// endPieceWrite ends the claim on a piece that was written as a whole; ok says whether the store
// took it. kept is as in keepPiece.
func (s *blobState) endPieceWrite(piece arrivedPiece, ok bool) (kept bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unclaim(piece.index)
	kept = ok && s.restarts == piece.restarts
	if kept && !s.pieces.have.Has(piece.index) {
		s.addPiece(piece.index, piece.att, piece.from)
	}
	return kept
}

// unclaim lets the next writer of piece i go on. The caller holds s.mu.
func (s *blobState) unclaim(i swarm.PieceIndex) {
	close(s.disk.writes[i])
	delete(s.disk.writes, i)
}

// awaitWrites waits for the writes under way. The caller has made sure that no others begin.
func (s *blobState) awaitWrites() {
	s.mu.Lock()
	writes := slices.Collect(maps.Values(s.disk.writes))
	s.mu.Unlock()
	for _, written := range writes {
		<-written
	}
}

// losePieces notes that the store has dropped pieces. It returns them, and the number of repairs.
func (s *blobState) losePieces(dropped []int) (lost swarm.Bitmap, repairs int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.signal()
	lost = swarm.NewBitmap(s.pieces.layout.Pieces())
	for _, i := range dropped {
		lost.Set(swarm.PieceIndex(i))
		s.pieces.remove(swarm.PieceIndex(i))
	}
	switch {
	case s.phase != verified:
	case isClosed(s.left): // endPull has spared the readers of a verified blob
		s.fail(fmt.Errorf("%s: %w", s.digest, store.ErrCorrupt))
	default:
		s.phase = filling
	}
	s.disk.repairs++
	s.disk.losses++
	return lost, s.disk.repairs
}

// repairedSince reports whether pieces were lost since diskBlob.losses had the given value.
// complete is the blob, if it is too late for a repair.
func (s *blobState) repairedSince(losses int) (repaired bool, complete *store.Blob) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.disk.losses != losses, s.disk.complete
}
