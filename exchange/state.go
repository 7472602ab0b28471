package exchange

import (
	"sync"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/opencontainers/go-digest"
)

// blobState is what this node has of a pull's blob: its pieces, the blocks of arriving pieces, its
// file, and its window. Its methods either change that state or query it. Only the files state*.go
// take its lock or touch what the lock guards.
//
// These things are one state, because they have to agree whenever mu is free:
//   - all pieces in pieces.have can be read from the piece store
//   - arrivals has only pieces that are missing
//   - whoever has changed something that others wait for has called signal
//
// No code reads or writes the blob while it holds mu. Code that does I/O therefore compares
// restarts before and after. Lock order: arrival.adding and Handle.mu are taken before mu. The
// locks of users, of a Delivery and of the store's blobs are taken after mu.
type blobState struct {
	digest digest.Digest
	users  *users          // of the pull
	left   <-chan struct{} // as in pull

	mu         sync.Mutex    // guards the fields below, and each arrivalState and windowState
	changed    chan struct{} // closed and replaced by signal
	phase      phase
	err        error // why the pull failed
	flowing    bool  // bytes have come, or the origin has answered that they will
	restarts   int   // counts how often all pieces were dropped
	suspect    bool  // the blob has failed its digest check before: see readable
	pieces     pieces
	arrivals   map[swarm.PieceIndex]*arrival // pieces of which some blocks are here
	disk       diskBlob
	proven     []span // all pieces, once the blob has matched its digest; outlasts the pull's files
	ranges     rangeState
	pieceStore pieceStore // takes pieces, and gives them to readers
}

// phase is how far a pull is, as its readers see it.
type phase uint8

const (
	opening  phase = iota // there is no room for pieces yet
	filling               // pieces come
	verified              // the blob matches its digest: all of it may be read
	failed
)

func newBlobState(d digest.Digest, u *users, left <-chan struct{}) *blobState {
	s := &blobState{
		digest: d, users: u, left: left,
		changed: make(chan struct{}), arrivals: make(map[swarm.PieceIndex]*arrival),
		pieces: pieces{size: -1},
		disk:   diskBlob{openSize: -1, writes: make(map[swarm.PieceIndex]chan struct{})},
	}
	s.pieceStore = onDisk{s}
	return s
}

// open gives the pull its partial blob in the store, with the pieces that are there already.
func (s *blobState) open(partial *store.Partial, f blobFile, here pieces) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.partial, s.disk.file, s.pieces = partial, f, here
	if s.phase == opening {
		s.phase = filling
	}
	s.signal()
}

// reopen undoes open if the blob was opened with another size. It returns the partial blob, which
// the caller has to delete, or nil if nothing changes.
func (s *blobState) reopen(size int64) *store.Partial {
	s.mu.Lock()
	defer s.mu.Unlock()
	partial := s.disk.partial
	if partial == nil || s.pieces.size == size {
		return nil
	}
	s.disk.partial, s.phase, s.disk.openSize = nil, opening, -1
	s.restart()
	s.disk.closeFile()
	s.signal()
	return partial
}

// useStored lets readers go on with a blob that has come into the store in another way.
func (s *blobState) useStored(blob *store.Blob) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.complete, s.disk.file = blob, blob
	s.pieces = newPieces(blob.Size(), swarm.FullBitmap(swarm.LayoutOf(blob.Size()).Pieces()))
	s.noteVerified()
}

// becomeVerified notes that the blob matches its digest. Readers may have all of it now.
func (s *blobState) becomeVerified() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteVerified()
}

// noteVerified does the work of becomeVerified. The caller holds s.mu.
func (s *blobState) noteVerified() {
	s.phase = verified
	s.proven = make([]span, s.pieces.layout.Pieces())
	for i := range swarm.PieceIndex(len(s.proven)) {
		s.proven[i] = s.spanOf(i)
	}
	s.signal()
}

// becomeComplete replaces the partial blob with the complete one that the store has made of it.
func (s *blobState) becomeComplete(blob *store.Blob) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.complete, s.disk.partial = blob, nil
	s.signal()
}

// discard drops all pieces, because the blob has failed its digest check. If end is not nil, the
// pull fails with it. No piece is written until the caller has called endReset.
func (s *blobState) discard(end error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if end != nil {
		s.fail(end)
	}
	s.restart()
	if s.pieces.size >= 0 {
		s.pieces = newPieces(s.pieces.size, swarm.NewBitmap(s.pieces.layout.Pieces()))
	}
	s.flowing, s.suspect, s.ranges.stale = false, true, swarm.Bitmap{}
	s.disk.resets++
	s.signal()
}

// endReset notes that the store has dropped the pieces too, after discard.
func (s *blobState) endReset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.resets--
	s.signal()
}

// end fails the readers with err, unless the blob is verified.
func (s *blobState) end(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase != verified {
		s.fail(err)
		s.restart()
	}
	s.signal()
}

// isEmpty reports whether the pull has no room for pieces yet.
func (s *blobState) isEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.phase == opening && s.disk.partial == nil
}

func (s *blobState) isVerified() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.phase == verified
}

func (s *blobState) hasFailed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.phase == failed
}

// isCurrent reports whether a piece is still of use. restarts is the value that s.restarts had
// when the piece was asked for. isCurrent returns false if all pieces were dropped since then, or
// if the pull has failed.
func (s *blobState) isCurrent(restarts int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.restarts == restarts && s.phase != failed
}

// outcome returns the size of the blob, -1 while it is unknown, and why the pull has failed, if it
// has.
func (s *blobState) outcome() (size int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pieces.size, s.err
}

// addPiece notes that piece i is here, what attests it, and who has sent it. The caller holds s.mu.
func (s *blobState) addPiece(i swarm.PieceIndex, att wire.Attestation, from Supplier) {
	s.pieces.add(i, from)
	if a := s.arrivals[i]; a != nil {
		a.here, a.att = a.n, att
		delete(s.arrivals, i)
		a.signal()
	}
	s.flowing = true
	s.signal()
}

// fail ends the pull for its readers, who get err. The caller holds s.mu, and calls signal.
func (s *blobState) fail(err error) {
	s.phase, s.err = failed, err
	s.users.close()
}

// restart invalidates all reads and writes of the blob that are under way. The caller holds s.mu,
// and calls signal.
func (s *blobState) restart() {
	s.restarts++
	s.proven = nil
	for _, a := range s.arrivals {
		a.drop()
	}
}

// signal wakes all who wait for a change. The caller holds s.mu.
func (s *blobState) signal() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// await waits until done returns true. It calls done now and after each change, while it holds
// s.mu. It returns false if stop is closed first. It is only for the methods in state*.go.
func (s *blobState) await(stop <-chan struct{}, done func() bool) bool {
	for {
		s.mu.Lock()
		ok, changed := done(), s.changed
		s.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-changed:
		case <-stop:
			return false
		}
	}
}
