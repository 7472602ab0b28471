package exchange

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/opencontainers/go-digest"
)

// storeTask runs f in the background, after the pull's earlier store operations.
func (x *Exchange) storeTask(p *pull, f func()) { p.tasks.add(x.workers.start, f) }

// openBlob makes room for a blob in the store, and tells the core which pieces an earlier run left
// there.
func (x *Exchange) openBlob(a swarm.OpenBlob) {
	p := x.pulls.getOrStart(a.Digest)
	if p == nil {
		return
	}
	x.storeTask(p, func() {
		var have swarm.Bitmap
		err := x.withRoom(p, func() (err error) { have, err = x.openPartial(p, a); return err })
		if errors.Is(err, store.ErrComplete) && x.useStored(p) {
			return
		}
		if err != nil {
			need := a.Size
			if a.Sparse {
				need = min(need, swarm.LayoutOf(a.Size).PieceSize)
			}
			x.diskFailed(p, a.Size, need, fmt.Errorf("make room for %s: %w", a.Digest, err))
			return
		}
		x.disk.recovered(true)
		if a.Sparse { // its pull may last for hours
			x.provideLater(p.digest)
		}
		x.tellOpen(p, a.Size, swarm.Held{Digest: p.digest, Size: a.Size, Have: have})
	})
}

// reserveBlob makes room for all of a blob that was opened for some of its pieces.
func (x *Exchange) reserveBlob(d digest.Digest) {
	p := x.pulls.get(d)
	if p == nil {
		return
	}
	x.storeTask(p, func() {
		partial := p.state.partial()
		if partial == nil {
			return
		}
		if err := x.withRoom(p, partial.Reserve); err != nil {
			x.diskFailed(p, partial.Size(), partial.Size()-partial.Held(), err)
		}
	})
}

// withRoom calls take, which takes room in the store for a pull. If there is none, prefetches give
// way, and withRoom calls it again.
func (x *Exchange) withRoom(p *pull, take func() error) error {
	err := take()
	if errors.Is(err, store.ErrNoSpace) && !p.users.onlyPrefetched() {
		x.endPrefetches()
		err = take()
	}
	return err
}

// storeFailed tells the core that the store cannot take a blob, which ends the blob's pull.
func (x *Exchange) storeFailed(p *pull, err error) {
	if p.state.noteStoreFailure(err) {
		log.Warnw("cannot store the blob, giving up its fetch", "blob", p.digest, "err", err)
	}
	x.post(pullEvent{swarm.OpenFailed{Digest: p.digest}, p})
}

// tellOpen tells the core that a blob is open, and then lets writers add pieces. The core ignores
// pieces of a blob that it does not know to be open.
func (x *Exchange) tellOpen(p *pull, size int64, ev swarm.Event) {
	x.post(pullEvent{ev, p})
	p.state.allowWrites(size)
}

// openPartial opens the pull's partial blob in the store, and returns which pieces are there
// already.
func (x *Exchange) openPartial(p *pull, a swarm.OpenBlob) (swarm.Bitmap, error) {
	if p.previous != nil {
		<-p.previous.finished
		p.previous = nil
	}
	if err := p.dropOtherSize(a.Size); err != nil {
		return swarm.Bitmap{}, err
	}
	if p.state.partial() == nil {
		if err := p.beginPartial(x.store, a.Size, a.Sparse); err != nil {
			return swarm.Bitmap{}, err
		}
	}
	return p.state.held(), nil
}

// dropOtherSize deletes the pull's partial blob if it was begun with another size, which has
// turned out wrong.
func (p *pull) dropOtherSize(size int64) error {
	partial := p.state.reopen(size)
	if partial == nil {
		return nil
	}
	p.state.awaitWrites()
	return partial.Discard()
}

func (p *pull) beginPartial(st *store.Store, size int64, sparse bool) error {
	l, begin := swarm.LayoutOf(size), st.Begin
	if sparse {
		begin = st.BeginSparse
	}
	partial, err := begin(p.digest, size, l.PieceSize)
	if err != nil {
		return err
	}
	partial.Postpone(p.users.onlyCached) // the client's own writes go first
	f, err := partial.NewReader()
	if err != nil {
		_ = partial.Close()
		return err
	}
	have := swarm.NewBitmap(l.Pieces())
	for i := range l.Pieces() {
		if partial.Have(i) {
			have.Set(swarm.PieceIndex(i))
		}
	}
	p.state.open(partial, f, newPieces(size, have))
	return nil
}

// closePartial closes the pull's partial blob, which stays on disk for peers and the next pull.
func (p *pull) closePartial() {
	partial := p.state.takePartial()
	if partial == nil {
		return
	}
	if err := partial.Close(); err != nil {
		log.Warnw("cannot close partial blob", "blob", p.digest, "err", err)
	}
}

// useStored ends a pull whose blob has come into the store in another way, and tells the core. The
// pull's readers go on with the blob in the store. It returns false if the blob cannot be opened.
func (x *Exchange) useStored(p *pull) bool {
	blob, err := x.store.Get(p.digest)
	if err != nil {
		return false
	}
	size := blob.Size()
	p.state.useStored(blob)
	x.finishPull(p)
	x.post(swarm.Held{Digest: p.digest, Size: size, Have: swarm.FullBitmap(swarm.LayoutOf(size).Pieces())})
	return true
}

// arrivedPiece is all bytes of a piece. By the time it is kept, they match its attested hash.
type arrivedPiece struct {
	index    swarm.PieceIndex
	restarts int // of the pull, when the piece was asked for
	data     []byte
	att      wire.Attestation
	step     store.Step // of data; zero: the store hashes the piece again for the blob's digest
	from     Supplier
}

// keepPiece gives a piece to the pull's keeper, which wakes the readers. kept is false if the piece
// was not needed: it was here already, the keeper has no use for it, or the pull has failed or
// dropped all pieces since the piece was asked for. After an error the pull ends.
func (x *Exchange) keepPiece(ctx context.Context, p *pull, piece arrivedPiece) (kept bool, err error) {
	for { // if the keeper is replaced meanwhile, the new one gets the piece
		k := p.state.currentKeeper()
		if kept, err = k.keep(ctx, x, p, piece); kept || err != nil || k == p.state.currentKeeper() {
			return kept, err
		}
	}
}

func (onDisk) keep(_ context.Context, x *Exchange, p *pull, piece arrivedPiece) (kept bool, err error) {
	partial := p.state.claimWrite(piece.restarts, piece.index)
	if partial == nil {
		return false, nil
	}
	p.checkArrival(piece)
	refused := partial.FinishPiece(int(piece.index), 0, piece.data, store.Hash(piece.att.Hash), piece.step, piece.att.Proof())
	err = x.checkWrite(p, piece.restarts, piece.index, partial, refused)
	return p.state.endPieceWrite(piece, refused == nil), err
}

// checkWrite handles the result of writing all or a part of piece i; refused is the store's error.
// It returns an error only if the pull cannot go on. The caller still has its claim on the piece.
func (x *Exchange) checkWrite(p *pull, restarts int, i swarm.PieceIndex, partial *store.Partial, refused error) error {
	if refused == nil || !p.state.isCurrent(restarts) {
		return nil
	}
	refused = fmt.Errorf("write piece %d of %s: %w", i, p.digest, refused)
	if x.diskFailed(p, partial.Size(), min(partial.Size(), partial.PieceSize()), refused) {
		return nil
	}
	return &storeError{refused}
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
	x.storeTask(p, func() {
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
			p.attesters.dispute(partial, x.notary.id)
			x.post(pullEvent{swarm.VerifyFailed{Digest: d}, p})
			return
		case errors.Is(err, store.ErrIncomplete): // the core did not know of a repair yet
			x.tellMissing(p)
			return
		case errors.Is(err, store.ErrCorrupt) && x.repair(p):
			return
		case err != nil:
			x.storeFailed(p, fmt.Errorf("verify %s: %w", d, err))
			return
		}
		p.state.becomeVerified()
		for _, e := range p.attesters.convict(partial) {
			log.Warnw("peer has signed a wrong hash", "peer", e.Peer, "blob", e.Digest, "piece", e.Piece)
			x.cfg.Evidence(e)
		}
		x.commit(ctx, p, partial)
	})
}

// checkSeal checks, with Config.Seal, that other nodes have the same bytes of a file. That
// replaces the digest check, since a file has no digest. For any other blob it does nothing.
func (x *Exchange) checkSeal(ctx context.Context, partial *store.Partial) error {
	if x.cfg.Seal == nil || !store.IsFile(partial.Digest()) {
		return nil
	}
	root, err := partial.Root()
	if err != nil {
		return err
	}
	return x.cfg.Seal(ctx, partial.Digest(), root)
}

// commit makes a verified blob a complete one of the store, and ends its pull.
func (x *Exchange) commit(ctx context.Context, p *pull, partial *store.Partial) {
	blob, err := partial.Commit(ctx)
	switch {
	case err != nil && ctx.Err() != nil: // the node stops; the next pull finds all pieces on disk
		return
	case errors.Is(err, store.ErrCorrupt) && x.repair(p):
		return
	case err != nil:
		x.diskFailed(p, partial.Size(), partial.Size(), fmt.Errorf("keep %s: %w", p.digest, err))
		return
	}
	x.disk.recovered(false)
	p.users.retain()
	p.state.becomeComplete(blob)
	_ = partial.Close()
	log.Infow("blob complete", "blob", p.digest, "image", p.origins.repository(), "bytes", partial.Size(),
		"from", p.bytesIn.sources(), "dur", time.Since(p.started))
	x.finishPull(p)
	x.post(swarm.Verified{Digest: p.digest})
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
	p.state.discard(end)
	x.storeTask(p, func() {
		if err := p.resetPartial(); err != nil {
			x.storeFailed(p, fmt.Errorf("drop pieces of %s: %w", d, err))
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
