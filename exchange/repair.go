package exchange

import (
	"errors"
	"fmt"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// The disk may damage the file of a blob while it arrives. Whoever reads such bytes gets an error
// instead: a reader, an upload, or the store when it verifies and commits. The damaged pieces are then
// fetched again, and readers wait for them as for any others. No peer is blamed.

// maxRepairs is how often a pull may be repaired before the disk counts as broken.
const maxRepairs = 3

// isDamage reports whether reading a pull's file has failed because of damage, or because a repair has
// just dropped the piece.
func isDamage(err error) bool {
	return errors.Is(err, store.ErrCorrupt) || errors.Is(err, store.ErrIncomplete)
}

// startRepair runs repair in the background, and closes the channel when the repair has ended.
// repairs is the value of diskBlob.repairs before the caller's read. If the counter has grown
// since, another repair has run, and startRepair does not repeat it.
func (x *Exchange) startRepair(p *pull, repairs int) <-chan struct{} {
	done := make(chan struct{})
	x.storeTask(p, func() {
		defer close(done)
		p.mu.Lock()
		first, complete := p.disk.repairs == repairs, p.disk.complete
		p.mu.Unlock()
		switch {
		case complete != nil: // too late for this pull; the store keeps the good pieces for the next
			_ = complete.Check(0, complete.Size())
		case first:
			x.repair(p)
		}
	})
	return done
}

// repair drops the damaged pieces of a pull, tells the core, and reports whether there were any. It
// runs as a store task.
func (x *Exchange) repair(p *pull) bool {
	partial := p.partial()
	if partial == nil {
		return false
	}
	dropped, err := partial.DropDamaged()
	if err != nil || len(dropped) == 0 {
		return false
	}
	log.Errorw("arriving blob is damaged on disk, fetching pieces again", "blob", p.digest, "pieces", len(dropped), "first", dropped[0])
	p.awaitWrites() // a piece is in the store a moment before it is in p.pieces
	lost, repairs := p.losePieces(dropped)
	x.post(pullEvent{swarm.PiecesLost{Digest: p.digest, Pieces: lost}, p})
	if repairs > maxRepairs && p.currentKeeper().refusal() == nil {
		x.diskFailed(p, partial.Size(), partial.Size(), fmt.Errorf("keep %s: %d times: %w", p.digest, repairs, store.ErrCorrupt))
	}
	return true
}

// losePieces notes that the store has dropped pieces. It returns them, and the number of repairs.
func (p *pull) losePieces(dropped []int) (lost swarm.Bitmap, repairs int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.signal()
	lost = swarm.NewBitmap(p.pieces.layout.Pieces())
	for _, i := range dropped {
		lost.Set(swarm.PieceIndex(i))
		p.pieces.remove(swarm.PieceIndex(i))
	}
	switch {
	case p.phase != verified:
	case isClosed(p.left): // endPull has spared the readers of a verified blob
		p.fail(fmt.Errorf("%s: %w", p.digest, store.ErrCorrupt))
	default:
		p.phase = filling
	}
	p.disk.repairs++
	return lost, p.disk.repairs
}

// tellMissing answers a Verify that came too early: it tells the core which pieces are missing.
func (x *Exchange) tellMissing(p *pull) {
	p.mu.Lock()
	missing := swarm.NewBitmap(p.pieces.layout.Pieces())
	for i := range swarm.PieceIndex(missing.Len()) {
		if !p.pieces.have.Has(i) {
			missing.Set(i)
		}
	}
	p.mu.Unlock()
	x.post(pullEvent{swarm.PiecesLost{Digest: p.digest, Pieces: missing}, p})
}
