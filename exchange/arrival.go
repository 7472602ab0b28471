package exchange

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

const (
	// maxArrivals is how many pieces of one blob may be partly received at a time. Further pieces
	// are fetched whole.
	maxArrivals = 1024
	// blockWait is how long a peer waits for the next block of a piece that this node is receiving.
	blockWait = 2 * time.Second
	// proofWait is how long local readers wait for a piece from peers to be proven. After that they get
	// its blocks as they come: some clients give up if they get nothing for ten seconds.
	proofWait = time.Second
	// wholeTime is how long this node accepts only whole pieces from a peer that has sent wrong
	// blocks.
	wholeTime = time.Hour
	// maxWholeOnly is how many such peers the node remembers.
	maxWholeOnly = 1024
)

var (
	errDropped = errors.New("blocks of the piece were dropped")
	errStalled = errors.New("timed out waiting for the rest of the piece")
)

// arrival is a piece that comes from peers or the origin block by block. Each block is written to the
// blob's file at once. From there, peers and readers get it while the rest of the piece is still on its
// way. If the sender is lost, the next one sends only the blocks that are missing.
//
// A single block cannot be verified. So the last block is held back until the whole piece matches
// the hash that its attester signed, and an honest node never sends all of a wrong piece. A peer
// that does send all of a wrong piece has therefore lied. A peer that breaks off may only have
// received the wrong blocks from another peer.
type arrival struct {
	storage  *storage
	pull     *pull
	restarts int // of the pull, when the arrival began
	index    swarm.PieceIndex
	off, n   int64 // offset of the piece in the blob, and its length
	block    int64 // bytes
	began    time.Time
	state    store.State // of the blob's digest at the start of the piece, as far as it is known

	adding sync.Mutex    // held while blocks are added; guards sum and gatherer
	sum    *store.Summer // of the blocks that are here, unless they are gathered
	// gatherer is the response that has brought all blocks so far and keeps them in its buffer, so
	// that they can be hashed with checkpoints at the end. If it is nil, blocks are hashed as they
	// come.
	gatherer *Supplier

	arrivalState
}

// attestFunc gets the hash of a piece. It returns the attestation, or an error if the piece is wrong.
type attestFunc func(swarm.Hash) (wire.Attestation, error)

// blocks is one or more consecutive blocks of a piece.
type blocks struct {
	at     int64 // offset in the piece
	data   []byte
	from   *Supplier  // the same pointer for all blocks of a response
	attest attestFunc // called with the last block

	// gathered is nil, or the piece up to the end of data. It must not change before releaseBuffer.
	gathered    []byte
	checkpoints []byte // of a gathered piece; valid with the last block
}

func (b blocks) end() int64 { return b.at + int64(len(b.data)) }

// add is addBlocks for one block. It reports whether the block was added.
func (a *arrival) add(at int64, data []byte, from *Supplier, attest attestFunc) (added bool, err error) {
	n, err := a.addBlocks(blocks{at: at, data: data, from: from, attest: attest})
	return n > 0, err
}

// addBlocks writes blocks to the blob's file, and returns how many bytes it has added. It leaves out
// blocks that are here already, or of no use any more.
func (a *arrival) addBlocks(b blocks) (added int64, err error) {
	a.adding.Lock()
	defer a.adding.Unlock()
	at, needed := a.expect(b)
	if !needed {
		return 0, nil
	}
	b.at, b.data = at, b.data[at-b.at:]
	here, step := a.hashBlocks(b)
	last := b.end() == a.n
	var att wire.Attestation
	if last {
		if att, err = b.attest(here.hash); err != nil {
			return 0, a.disprove(err)
		}
	}
	partial := a.pull.state.claimWrite(a.restarts, a.index)
	if partial == nil {
		return 0, nil
	}
	var refused error
	switch {
	case a.isDropped(): // another write came first, and may have left other bytes in the file
	case last:
		refused = partial.FinishPiece(int(a.index), at, b.data, here.hash, step, att.Proof())
	default:
		refused = partial.WritePart(int(a.index), at, b.data)
	}
	err = a.storage.checkWrite(a.pull, a.restarts, a.index, partial, refused)
	if !a.endBlockWrite(writtenBlock{at, b.end(), here, att, *b.from}, refused == nil) {
		return 0, err
	}
	return int64(len(b.data)), err
}

// hashBlocks adds the next blocks to the piece's hash, or notes that they are gathered. It returns
// what identifies the piece up to their end, which after the last block is always the hash. The
// caller holds a.adding.
func (a *arrival) hashBlocks(b blocks) (blockContent, store.Step) {
	if b.at == 0 {
		a.sum = store.NewSummer(a.n, a.state)
		if b.gathered != nil {
			a.gatherer = b.from
		}
	}
	switch {
	case a.gatherer != b.from:
		a.stopGathering()
		a.sum.Add(b.data)
	case b.end() < a.n:
		return blockContent{gathered: b.gathered}, store.Step{}
	default:
		whole := store.NewSummer(a.n, a.state)
		whole.AddWhole(b.gathered, b.checkpoints)
		hash, step := whole.Sum()
		return blockContent{hash: hash}, step
	}
	hash, step := a.sum.Sum()
	return blockContent{hash: hash}, step
}

// releaseBuffer makes the arrival stop using the buffer of a response that ends.
func (a *arrival) releaseBuffer(of *Supplier) {
	a.adding.Lock()
	defer a.adding.Unlock()
	if a.gatherer == of {
		a.stopGathering()
	}
}

// stopGathering hashes the gathered blocks, if any, so that another response can continue them. The
// caller holds a.adding.
func (a *arrival) stopGathering() {
	a.gatherer = nil
	if gathered := a.gatheredBlocks(); gathered != nil {
		a.sum.Add(gathered)
		hash, _ := a.sum.Sum()
		a.replaceGathered(hash)
	}
}

// disprove drops the blocks, because the piece is wrong; err says why. If a single response brought
// the whole piece, its sender is to blame, and disprove returns err. If there were several senders,
// none is blamed, because each may have received its blocks from other peers. In both cases this
// node accepts only whole pieces from the senders for wholeTime.
func (a *arrival) disprove(err error) error {
	from, here := a.abandon()
	a.storage.counters.duplicate.Add(here)
	for _, s := range from {
		if s.Peer != "" {
			a.storage.wholeOnly.add(s.Peer)
		}
	}
	if len(from) == 1 {
		return err
	}
	return failure(swarm.FailedBusy, "blocks from %d responses: %w", len(from), err)
}

// checkArrival is called when a whole piece has come in another way, before it overwrites the
// blocks that are here. If these blocks differ from the piece, they are dropped, and transfers
// that have already passed them on fail.
func (p *pull) checkArrival(piece arrivedPiece) {
	a, here := p.state.blocksOf(piece.restarts, piece.index)
	if here > 0 && !a.matches(piece.data[:here]) {
		_ = a.disprove(errDropped)
	}
}

// await waits for bytes at offset off of the blob, and returns the offset at which they end. It fails if
// no block comes for blockWait.
func (a *arrival) await(ctx context.Context, off int64) (end int64, err error) {
	var timer *time.Timer
	for {
		end, changed, lost := a.arrivedAfter(off)
		switch {
		case lost:
			return 0, errDropped
		case end > off:
			return end, nil
		case timer == nil:
			timer = time.NewTimer(blockWait)
			defer timer.Stop()
		default:
			timer.Reset(blockWait)
		}
		select {
		case <-changed:
		case <-timer.C:
			return 0, errStalled
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// ReadAt reads blocks at offset off of the blob. It fails if other bytes have replaced the blocks
// in the file. If the disk has damaged the blocks, the piece is repaired by the first read after it
// is complete.
func (a *arrival) ReadAt(b []byte, off int64) (int, error) {
	f := a.beginRead()
	if f == nil {
		return 0, errDropped
	}
	n, err := f.ReadAt(b, off)
	if !a.endRead(isDamage(err)) {
		return 0, errDropped
	}
	return n, err
}

// readBack reads the blocks that add has stored, and reports whether the file still has them.
func (a *arrival) readBack(data []byte) bool {
	if _, err := a.ReadAt(data, a.off); err != nil {
		return false
	}
	return a.matches(data)
}
