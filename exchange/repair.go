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
// losses is the value of diskBlob.losses before the caller's read. If the counter has grown since,
// pieces have been dropped, and the caller has to read again first.
func (s *storage) startRepair(p *pull, losses int) <-chan struct{} {
	done := make(chan struct{})
	s.storeTask(p, func() {
		defer close(done)
		repaired, complete := p.state.repairedSince(losses)
		switch {
		case complete != nil: // too late for this pull; the store keeps the good pieces for the next
			_ = complete.Check(0, complete.Size())
		case !repaired:
			s.repair(p)
		}
	})
	return done
}

// repair drops the damaged pieces of a pull, tells the core, and reports whether there were any. It
// runs as a store task.
func (s *storage) repair(p *pull) bool {
	partial := p.state.partial()
	if partial == nil {
		return false
	}
	dropped, err := partial.DropDamaged()
	if err != nil || len(dropped) == 0 {
		return false
	}
	log.Errorw("arriving blob is damaged on disk, fetching pieces again", "blob", p.digest, "pieces", len(dropped), "first", dropped[0])
	p.state.awaitWrites() // a piece is in the store a moment before the pull's state has it
	lost, repairs := p.state.losePieces(dropped)
	s.post(pullEvent{swarm.PiecesLost{Digest: p.digest, Pieces: lost}, p})
	if repairs > maxRepairs && p.state.currentPieceStore().refusal() == nil {
		s.diskFailed(p, partial.Size(), partial.Size(), fmt.Errorf("keep %s: %d times: %w", p.digest, repairs, store.ErrCorrupt))
	}
	return true
}
