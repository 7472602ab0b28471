package exchange

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/opencontainers/go-digest"
)

// maxCaution is how long a client may be made to wait for the digest check of a blob whose bytes
// are already arriving.
const maxCaution = 3 * time.Second

// caution returns how long after Open a reader gets nothing of a blob that is not verified yet. A
// client that has got wrong bytes fails, while a client that has got none goes on with the right
// bytes. So waiting helps, but only if there is a better source to try. That is the case if the
// blob may come from a mirror, or has pieces from an earlier pull.
func (h *Handle) caution(r *Reader) time.Duration {
	if r.isWhole() && h.last == nil && h.size <= maxSuspectSize && (h.pull.mirrors.maySupply() || h.pull.state.isResumed()) {
		return maxCaution
	}
	return 0
}

// verify checks the whole blob against its digest. If it matches, readers may have the last piece,
// and the blob is committed. If not, the core is told.
func (x *Exchange) verify(ctx context.Context, d digest.Digest) {
	p := x.pulls.get(d)
	if p == nil {
		if info, err := x.store.Stat(d); err == nil && info.Complete {
			x.loop.pending = append(x.loop.pending, swarm.Verified{Digest: d})
		}
		return
	}
	x.storage.storeTask(p, func() {
		partial := p.state.partial()
		if partial == nil {
			return
		}
		step := p.trace.Begin(tracing.Verify)
		err := partial.Verify(ctx)
		if err == nil {
			err = x.checkSeal(ctx, partial)
		}
		step.End(0, err != nil)
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, store.ErrDigestMismatch), errors.Is(err, ErrSealed):
			p.logMismatch()
			p.attesters.dispute(partial, swarm.PeerID(x.self))
			x.post(pullEvent{swarm.VerifyFailed{Digest: d, FromMirror: x.mirrors.blame(p)}, p})
			return
		case errors.Is(err, store.ErrIncomplete): // the core did not know of a repair yet
			x.post(pullEvent{swarm.PiecesLost{Digest: d, Pieces: p.state.missing()}, p})
			return
		case errors.Is(err, store.ErrCorrupt) && x.storage.repair(p):
			return
		case err != nil:
			x.storage.storeFailed(p, fmt.Errorf("verify %s: %w", d, err))
			return
		}
		p.state.becomeVerified()
		for _, e := range p.attesters.convict(partial) {
			log.Warnw("peer has signed a wrong hash: it lies, or its registry has misled it", "peer", e.Peer, "blob", e.Digest, "piece", e.Piece)
			x.evidence.add(e)
		}
		x.storage.commit(ctx, p, partial)
	})
}

// checkSeal checks, with Config.Seal, that other nodes have the same bytes of a file. That
// replaces the digest check, since a file has no digest. For any other blob it does nothing.
func (x *Exchange) checkSeal(ctx context.Context, partial *store.Partial) error {
	if x.cfg.Seal == nil || !store.IsFile(partial.Digest()) {
		return nil
	}
	return x.cfg.Seal(ctx, partial)
}

// commit makes a verified blob a complete one of the store, and ends its pull.
func (s *storage) commit(ctx context.Context, p *pull, partial *store.Partial) {
	blob, err := partial.Commit(ctx)
	switch {
	case err != nil && ctx.Err() != nil: // the node stops; the next pull finds all pieces on disk
		return
	case errors.Is(err, store.ErrCorrupt) && s.repair(p):
		return
	case err != nil:
		s.diskFailed(p, partial.Size(), partial.Size(), fmt.Errorf("keep %s: %w", p.digest, err))
		return
	}
	s.disk.recovered(false)
	p.users.retain()
	p.state.becomeComplete(blob)
	_ = partial.Close()
	log.Infow("blob complete", "blob", p.digest, "image", p.origins.repository(), "bytes", partial.Size(),
		"from", p.bytesIn.sources(), "dur", time.Since(p.started))
	s.pulls.finish(p)
	s.post(swarm.Verified{Digest: p.digest})
	// Only now may the blob be evicted, because the core has to learn of an eviction after
	// Verified.
	p.release()
}

func (p *pull) logMismatch() {
	size, _ := p.state.outcome()
	log.Warnw("blob digest mismatch", "blob", p.digest, "bytes", size, "origin", p.origins.repository())
}

// discard drops all pieces of a pull. Readers that were given bytes of these pieces fail.
// Readers that were given none go on with the pieces that come next. If the core gives the blob up
// in the same step, all readers get the reason at once.
func (x *Exchange) discard(d digest.Digest) {
	p := x.pulls.get(d)
	if p == nil {
		return
	}
	var end error
	for _, a := range x.loop.actions {
		if g, ok := a.(swarm.GiveUp); ok && g.Digest == d {
			end = p.giveUpError(g.Reason)
		}
	}
	x.mirrors.blame(p) // the size may have been wrong
	p.state.discard(end)
	x.forgetConfirmed(d)
	x.storage.storeTask(p, func() {
		if err := p.resetPartial(); err != nil {
			x.storage.storeFailed(p, fmt.Errorf("drop pieces of %s: %w", d, err))
		}
	})
}

// resetPartial deletes all pieces of the pull's partial blob in the store. Then new ones may be
// written.
func (p *pull) resetPartial() error {
	p.state.awaitWrites()
	var err error
	if partial := p.state.partial(); partial != nil {
		err = partial.Reset()
	}
	p.state.endReset()
	return err
}
