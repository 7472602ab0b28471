package exchange

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

// arrivalState is the part of a blobState that belongs to one arrival (arrival.go).
type arrivalState struct {
	blob *blobState // its lock guards the fields below

	here       int64            // bytes from the start of the piece that are in the file
	content    blockContent     // of these bytes
	direct     int64            // how many of them this node has read from the origin itself
	att        wire.Attestation // known once the piece is complete
	from       []*Supplier      // one for each answer that brought blocks
	fromOrigin bool             // the origin is sending the blocks, so no peer may add any
	senders    int              // running transfers that bring blocks
	dropped    bool             // the file may have other bytes now
	damaged    bool             // the disk has changed blocks: readers get no more until the piece is repaired
	changed    chan struct{}    // closed at the next change; nil while nobody waits for it
}

// blockContent identifies the first blocks of a piece without reading the file. It has either their
// hash or the blocks themselves.
type blockContent struct {
	hash     swarm.Hash
	gathered []byte // the blocks themselves, in the buffer of arrival.gatherer
}

// downloadPlan says how a peer can be asked for a piece.
type downloadPlan struct {
	restarts  int   // of the pull
	size      int64 // of the blob
	n         int64 // bytes of the piece; 0 if the blob has no such piece
	begun     bool  // the piece is arriving already
	divisible bool  // false if the piece has to be fetched as a whole
	first     int   // if divisible: the first block that is missing here
}

func (s *blobState) planDownload(i swarm.PieceIndex) downloadPlan {
	s.mu.Lock()
	defer s.mu.Unlock()
	a, block := s.arrivals[i], wire.BlockSize(s.pieces.size)
	_, n := s.pieces.layout.Span(i)
	plan := downloadPlan{restarts: s.restarts, size: s.pieces.size, n: n, begun: a != nil, divisible: s.keepsBlocks(i) && n > block}
	if plan.divisible && a != nil && !a.fromOrigin {
		plan.first = int(a.here / block)
	}
	return plan
}

// joinArrival returns the arrival of the piece that d brings. The caller adds the blocks as they
// come, and calls leave at the end. joinArrival returns nil if the piece has to be received as a
// whole.
func (s *blobState) joinArrival(d *download) *arrival {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.restarts != d.restarts || !d.inBlocks || !s.keepsBlocks(d.Piece) {
		return nil
	}
	a := s.arrivals[d.Piece]
	if a == nil && d.start == 0 && len(s.arrivals) < maxArrivals {
		a = s.newArrival(d.storage, d.pull, d.Piece, d.state)
	}
	if a == nil || a.fromOrigin || d.start > a.here {
		return nil
	}
	a.senders++
	return a
}

// originArrival returns an arrival for a piece that this node is about to read from the origin. It
// returns nil if single blocks are of no use: the piece has only one block, is here already, or is
// also arriving from a peer.
func (s *blobState) originArrival(f *originFetch, i swarm.PieceIndex, state store.State) *arrival {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, n := s.pieces.layout.Span(i)
	divisible := s.keepsBlocks(i) && n > wire.BlockSize(s.pieces.size)
	hasPlace := s.arrivals[i] == nil && len(s.arrivals) < maxArrivals
	if s.restarts != f.restarts || !divisible || !hasPlace {
		return nil
	}
	a := s.newArrival(f.storage, f.pull, i, state)
	a.fromOrigin = true
	a.senders++
	return a
}

// newArrival makes an arrival for piece i. The caller holds s.mu.
func (s *blobState) newArrival(st *storage, p *pull, i swarm.PieceIndex, state store.State) *arrival {
	a := &arrival{
		storage: st, pull: p, restarts: s.restarts, index: i, block: wire.BlockSize(s.pieces.size), began: time.Now(),
		state: state, arrivalState: arrivalState{blob: s},
	}
	a.off, a.n = s.pieces.layout.Span(i)
	s.arrivals[i] = a
	return a
}

// keepsBlocks reports whether piece i is missing and its blocks can go to disk. A blob that has failed
// its digest check comes in whole pieces, so that the signer of each is known in advance. The caller
// holds s.mu.
func (s *blobState) keepsBlocks(i swarm.PieceIndex) bool {
	return s.mayWrite(i) && !s.suspect
}

// blocksOf returns the arrival of piece i, and how many of its bytes are here. here is 0 if there
// is no arrival, or if it began at another value of restarts.
func (s *blobState) blocksOf(restarts int, i swarm.PieceIndex) (a *arrival, here int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a = s.arrivals[i]; a == nil || a.restarts != restarts {
		return nil, 0
	}
	return a, a.here
}

// leave ends a transfer that joinArrival or originArrival began.
func (a *arrival) leave() {
	s := a.blob
	s.mu.Lock()
	defer s.mu.Unlock()
	a.fromOrigin = false
	if a.senders--; a.senders == 0 && a.here == 0 && s.arrivals[a.index] == a {
		delete(s.arrivals, a.index)
	}
}

// expect reports whether b has the next block, and returns that block's offset in the piece. If b
// has it, b.from counts as a sender of the piece.
func (a *arrival) expect(b blocks) (next int64, needed bool) {
	a.blob.mu.Lock()
	defer a.blob.mu.Unlock()
	needed = !a.dropped && b.at <= a.here && a.here < b.end()
	if needed && !slices.Contains(a.from, b.from) {
		a.from = append(a.from, b.from)
	}
	return a.here, needed
}

// writtenBlock is what arrival.addBlocks has written.
type writtenBlock struct {
	at, end int64            // offsets in the piece
	content blockContent     // of the piece up to end
	att     wire.Attestation // only with the last block
	from    Supplier
}

// endBlockWrite ends the claim on the piece; ok says whether the store took the block. It reports
// whether the block is here now. The last block completes the piece.
func (a *arrival) endBlockWrite(b writtenBlock, ok bool) (added bool) {
	s := a.blob
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unclaim(a.index)
	if !ok || a.lost() || s.pieces.have.Has(a.index) {
		return false
	}
	a.here, a.content = b.end, b.content
	if b.from.Source == fromOrigin {
		a.direct = b.end
	}
	a.signal()
	if b.end == a.n {
		s.addPiece(a.index, b.att, b.from)
	} else if b.at == 0 {
		s.flowing = true
		s.signal()
	}
	return true
}

// abandon drops the blocks. It returns who has sent them, and how many bytes they had.
func (a *arrival) abandon() (from []*Supplier, here int64) {
	a.blob.mu.Lock()
	defer a.blob.mu.Unlock()
	a.drop()
	return a.from, a.here
}

func (a *arrival) isDropped() bool {
	a.blob.mu.Lock()
	defer a.blob.mu.Unlock()
	return a.dropped
}

// has reports whether the block at offset at of the piece is here.
func (a *arrival) has(at int64) bool {
	a.blob.mu.Lock()
	defer a.blob.mu.Unlock()
	return !a.dropped && a.here > at
}

// matches reports whether data equals the blocks that are here.
func (a *arrival) matches(data []byte) bool {
	hash := swarm.Hash(sha256.Sum256(data))
	a.blob.mu.Lock()
	defer a.blob.mu.Unlock()
	if a.content.gathered != nil {
		return bytes.Equal(data, a.content.gathered)
	}
	return hash == a.content.hash
}

// gatheredBlocks returns the blocks that are here, or nil if they are hashed. The caller holds
// a.adding while it uses them.
func (a *arrival) gatheredBlocks() []byte {
	a.blob.mu.Lock()
	defer a.blob.mu.Unlock()
	return a.content.gathered
}

// replaceGathered replaces the gathered blocks with their hash.
func (a *arrival) replaceGathered(hash swarm.Hash) {
	a.blob.mu.Lock()
	defer a.blob.mu.Unlock()
	a.content = blockContent{hash: hash}
}

// attested returns the attestation of the piece, once all of it is here.
func (a *arrival) attested() wire.Attestation {
	a.blob.mu.Lock()
	defer a.blob.mu.Unlock()
	return a.att
}

// arrivedAfter returns the offset of the blob at which the blocks end, and whether they are lost. If
// the caller has to wait for bytes at offset off, changed is closed at the next change.
func (a *arrival) arrivedAfter(off int64) (end int64, changed <-chan struct{}, lost bool) {
	a.blob.mu.Lock()
	defer a.blob.mu.Unlock()
	end, lost = a.off+a.here, a.lost()
	if !lost && end <= off {
		changed = a.watch()
	}
	return end, changed, lost
}

// beginRead returns the file that has the blocks, or nil if the file is closed. After reading, the
// caller asks endRead whether the bytes are valid.
func (a *arrival) beginRead() blobFile {
	a.blob.mu.Lock()
	defer a.blob.mu.Unlock()
	return a.blob.disk.file
}

// endRead reports whether the bytes that were just read from the file are those of the blocks.
// damaged says that the disk has changed them.
func (a *arrival) endRead(damaged bool) bool {
	a.blob.mu.Lock()
	defer a.blob.mu.Unlock()
	if a.lost() {
		return false
	}
	a.damaged = a.damaged || damaged
	return !damaged
}

// drop ends an arrival whose blocks are of no use any more. The caller holds a.blob.mu.
func (a *arrival) drop() {
	a.dropped = true
	if a.blob.arrivals[a.index] == a {
		delete(a.blob.arrivals, a.index)
	}
	a.signal()
}

// signal wakes all who wait for a change. The caller holds a.blob.mu.
func (a *arrival) signal() {
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}

// watch returns a channel that is closed at the next change. The caller holds a.blob.mu.
func (a *arrival) watch() <-chan struct{} {
	if a.changed == nil {
		a.changed = make(chan struct{})
	}
	return a.changed
}

// held returns for how long the blocks are still held back from local readers. The caller holds
// a.blob.mu.
func (a *arrival) held() time.Duration {
	if a.fromOrigin {
		return 0
	}
	return max(0, proofWait-time.Since(a.began))
}

// readable returns up to which offset of the blob a local reader may read blocks, if its range stops
// at end. Blocks from peers may be wrong, so the last byte of the range waits for the whole piece.
// The caller holds a.blob.mu.
func (a *arrival) readable(end int64) int64 {
	switch {
	case a.damaged:
		return a.off
	case end <= a.off+a.direct:
		return end
	case a.held() > 0:
		return a.off
	}
	return min(a.off+a.here, end-1)
}

// lost reports whether the blocks cannot be read from the file any more. The caller holds
// a.blob.mu.
func (a *arrival) lost() bool {
	return a.dropped || a.blob.restarts != a.restarts
}
