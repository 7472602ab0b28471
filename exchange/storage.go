package exchange

import (
	"context"
	"errors"
	"fmt"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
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
		x.tellOpen(p, a.Size, swarm.Held{Digest: p.digest, Size: a.Size, Have: have, FromRanges: p.state.hasRanges()})
	})
}

// withRoom calls take, which takes room in the store for a pull. If there is none, prefetches give
// way unless their blobs rank higher, and withRoom calls it again.
func (x *Exchange) withRoom(p *pull, take func() error) error {
	err := take()
	if errors.Is(err, store.ErrNoSpace) && !errors.Is(err, store.ErrNoSpareRoom) && !p.users.onlyPrefetched() {
		x.endPrefetches()
		err = take()
	}
	return err
}

// reserveForPeers makes room for the pieces from first up to end before this seed reads them. Peers get
// only pieces that are stored, so without room they would have to read their range a second time.
func (x *Exchange) reserveForPeers(p *pull, first, end swarm.PieceIndex) error {
	partial := p.state.partial()
	if !x.cfg.Seed || partial == nil || !p.users.noneLeft() {
		return nil
	}
	if err := partial.ReservePieces(int(first), int(end-first)); err != nil && !x.diskFailed(p, partial.Size(), partial.PieceSize(), err) {
		return &storeError{err}
	}
	return nil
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
	l := swarm.LayoutOf(size)
	var partial *store.Partial
	var err error
	switch {
	case p.users.onlyCached():
		partial, err = st.BeginForClient(p.digest, size, l.PieceSize, sparse)
	case sparse:
		partial, err = st.BeginSparse(p.digest, size, l.PieceSize)
	default:
		partial, err = st.Begin(p.digest, size, l.PieceSize)
	}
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
	if x.confirmsStale(p, piece) {
		return true, nil
	}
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
