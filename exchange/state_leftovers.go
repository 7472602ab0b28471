package exchange

import (
	"time"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// rangeState says what becomes of the pieces that readers of ranges have brought (leftovers.go). It is
// a part of blobState.
type rangeState struct {
	sorted bool         // the core has said which of them are stale
	stale  swarm.Bitmap // empty before that, after takeStale, and if the pull uses a window
}

// hasRanges reports whether pieces in the blob's file were fetched for ranges.
func (s *blobState) hasRanges() bool {
	partial := s.partial()
	return partial != nil && partial.FromRanges()
}

// isResumed reports whether some pieces are from an earlier pull.
func (s *blobState) isResumed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, from := range s.pieces.from {
		if piece := swarm.PieceIndex(i); from.Source == fromDisk && s.pieces.have.Has(piece) && !s.ranges.stale.Has(piece) {
			return true
		}
	}
	return false
}

// markStale notes which pieces the core fetches again.
func (s *blobState) markStale(stale swarm.Bitmap) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ranges = rangeState{sorted: true, stale: stale}
	if s.pieceStore.refusal() != nil {
		s.removeStale()
	}
	s.signal()
}

// staleVerdict is what a piece that has come again says about the stale ones.
type staleVerdict uint8

const (
	notStale    staleVerdict = iota
	sameAsStale              // the stale piece is an ordinary one from now on
	lastOfStale              // the same, and no other piece is stale
	unlikeStale              // one of the two is wrong
)

// compareStale compares a piece that has come with the stale one in its place, if there is one.
func (s *blobState) compareStale(piece arrivedPiece) staleVerdict {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := piece.index
	switch {
	case !s.ranges.stale.Has(i) || s.restarts != piece.restarts || s.disk.partial == nil:
		return notStale
	case !s.pieces.have.Has(i) || s.disk.partial.Hash(int(i)) != store.Hash(piece.att.Hash):
		return unlikeStale
	}
	s.ranges.stale.Clear(i)
	s.pieces.from[i], s.flowing = piece.from, true
	if s.signal(); s.ranges.stale.Count() == 0 {
		return lastOfStale
	}
	return sameAsStale
}

// takeStale marks the stale pieces as missing, and returns them for the caller to drop from the
// partial blob. The partial blob is nil if there is nothing to do.
func (s *blobState) takeStale() (*store.Partial, []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ranges.stale.Len() == 0 {
		return nil, nil
	}
	return s.disk.partial, s.removeStale()
}

// removeStale makes the stale pieces missing, and returns them. The caller holds s.mu.
func (s *blobState) removeStale() []int {
	stale := s.ranges.stale
	s.ranges.stale = swarm.Bitmap{}
	return s.removePieces(stale)
}

// removePieces marks pieces as missing, so that readers no longer get them from the file. It
// returns those that were here. The caller holds s.mu.
func (s *blobState) removePieces(set swarm.Bitmap) (removed []int) {
	for i := range set.Len() {
		if piece := swarm.PieceIndex(i); set.Has(piece) && s.pieces.remove(piece) {
			removed = append(removed, i)
		}
	}
	if len(removed) > 0 {
		s.disk.losses++
		s.signal()
	}
	return removed
}

// reuseStale makes the stale pieces ordinary ones, and returns all pieces that are here. ok is false if
// there are no stale pieces on disk.
func (s *blobState) reuseStale() (size int64, have swarm.Bitmap, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ranges.stale.Count() == 0 {
		return 0, have, false
	}
	s.ranges.stale = swarm.Bitmap{}
	s.signal()
	return s.pieces.size, s.pieces.have.Clone(), true
}

// beforeStale returns the offset, at most ready, up to which a reader can read without getting a
// stale piece. Only readers of sparse ranges may get stale pieces. The caller holds s.mu.
func (s *blobState) beforeStale(r *Reader, ready int64) int64 {
	switch {
	case r.sparse || s.phase != filling || s.pieceStore.refusal() != nil:
		return ready
	case !s.ranges.sorted && s.disk.partial != nil && s.disk.partial.FromRanges():
		return r.off // any piece may turn out to be stale
	}
	l := s.pieces.layout
	for i := l.Piece(r.off); int64(i)*l.PieceSize < ready; i++ {
		if s.ranges.stale.Has(i) {
			return max(r.off, int64(i)*l.PieceSize)
		}
	}
	return ready
}

// awaitsVerification returns for how long a reader of the whole blob still waits for its digest check
// (see Reader.cautiousUntil). The caller holds s.mu.
func (s *blobState) awaitsVerification(r *Reader) time.Duration {
	if s.phase != filling || s.pieceStore.refusal() != nil {
		return 0
	}
	return max(time.Until(r.cautiousUntil), 0)
}
