package exchange

import (
	"context"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

// storage keeps the pieces of pulls: in the store, or in a window if the disk refuses them. It
// tells the core what is there, and what the disk has lost.
type storage struct {
	inbox
	store    *store.Store
	pulls    *pulls
	workers  *workers
	counters *counters
	mirrors  *mirrorNotes

	disk      diskHealth          // whether the store takes blobs
	windows   *semaphore.Weighted // bytes left of Config.StreamBytes (window.go)
	wholeOnly recent[peer.ID]     // peers that have sent wrong blocks (arrival.go)
}

// storeTask runs f in the background, after the pull's earlier store operations.
func (s *storage) storeTask(p *pull, f func()) { p.tasks.add(s.workers.start, f) }

// openBlob makes room for a blob in the store, and tells the core which pieces an earlier run left
// there.
func (x *Exchange) openBlob(a swarm.OpenBlob) {
	p := x.pulls.getOrStart(a.Digest)
	if p == nil {
		return
	}
	x.storage.storeTask(p, func() {
		var have swarm.Bitmap
		err := x.storage.withRoom(p, func() (err error) { have, err = x.storage.openPartial(p, a); return err })
		if errors.Is(err, store.ErrComplete) && x.storage.useStored(p) {
			return
		}
		if err != nil {
			need := a.Size
			if a.Sparse {
				need = min(need, swarm.LayoutOf(a.Size).PieceSize)
			}
			x.storage.diskFailed(p, a.Size, need, fmt.Errorf("make room for %s: %w", a.Digest, err))
			return
		}
		x.storage.disk.recovered(true)
		if have.Count() == 0 {
			x.forgetConfirmed(p.digest)
		}
		if a.Sparse { // its pull may last for hours
			x.provideLater(p.digest)
		}
		x.storage.tellOpen(p, a.Size, swarm.Held{Digest: p.digest, Size: a.Size, Have: have, FromRanges: p.state.hasRanges()})
	})
}

// withRoom calls take, which reserves room in the store for a pull. If there is no room, withRoom
// ends the prefetches and calls take again, unless the prefetched blobs rank higher than the
// pull's.
func (s *storage) withRoom(p *pull, take func() error) error {
	err := take()
	if errors.Is(err, store.ErrNoSpace) && !errors.Is(err, store.ErrNoSpareRoom) && !p.users.onlyPrefetched() {
		s.endPrefetches()
		err = take()
	}
	return err
}

// storeFailed tells the core that the store cannot take a blob, which ends the blob's pull.
func (s *storage) storeFailed(p *pull, err error) {
	if p.state.noteStoreFailure(err) {
		log.Warnw("cannot store the blob, giving up its fetch", "blob", p.digest, "err", err)
	}
	s.post(pullEvent{swarm.OpenFailed{Digest: p.digest}, p})
}

// tellOpen tells the core that a blob is open, and then lets writers add pieces. The core ignores
// pieces of a blob that it does not know to be open.
func (s *storage) tellOpen(p *pull, size int64, ev swarm.Event) {
	s.post(pullEvent{ev, p})
	p.state.allowWrites(size)
}

// openPartial opens the pull's partial blob in the store, and returns which pieces are there
// already.
func (s *storage) openPartial(p *pull, a swarm.OpenBlob) (swarm.Bitmap, error) {
	if p.previous != nil {
		<-p.previous.finished
		p.previous = nil
	}
	ofWrongSize := p.state.reopen(a.Size)
	if ofWrongSize != nil {
		p.state.awaitWrites()
		if err := ofWrongSize.Discard(); err != nil {
			return swarm.Bitmap{}, err
		}
	}
	if p.state.partial() == nil {
		if err := p.beginPartial(s.store, a.Size, a.Sparse); err != nil {
			return swarm.Bitmap{}, err
		}
	}
	return p.state.held(), nil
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
	if p.public.Load() {
		st.MarkPublic(p.digest)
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

// useStored ends a pull whose blob has come into the store in another way, and tells the core. The
// pull's readers go on with the blob in the store. It returns false if the blob cannot be opened.
func (s *storage) useStored(p *pull) bool {
	blob, err := s.store.Get(p.digest)
	if err != nil {
		return false
	}
	size := blob.Size()
	if p.public.Load() {
		s.store.MarkPublic(p.digest)
	}
	p.state.useStored(blob)
	s.pulls.finish(p)
	s.post(swarm.Held{Digest: p.digest, Size: size, Have: swarm.FullBitmap(swarm.LayoutOf(size).Pieces())})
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

// keepPiece gives a piece to the pull's piece store, which wakes the readers. kept is false if the
// piece was not needed: it was here already, the piece store has no use for it, or the pull has
// failed or dropped all pieces since the piece was asked for. After an error the pull ends.
func (s *storage) keepPiece(ctx context.Context, p *pull, piece arrivedPiece) (kept bool, err error) {
	for { // if the piece store is replaced meanwhile, the new one gets the piece
		k := p.state.currentPieceStore()
		kept, err = k.keep(ctx, s, p, piece)
		if kept || err != nil || k == p.state.currentPieceStore() {
			return kept, err
		}
	}
}

func (onDisk) keep(_ context.Context, s *storage, p *pull, piece arrivedPiece) (kept bool, err error) {
	if s.confirmsStale(p, piece) {
		return true, nil
	}
	partial := p.state.claimWrite(piece.restarts, piece.index)
	if partial == nil {
		return false, nil
	}
	p.checkArrival(piece)
	refused := partial.FinishPiece(int(piece.index), 0, piece.data, store.Hash(piece.att.Hash), piece.step, piece.att.Proof())
	err = s.checkWrite(p, piece.restarts, piece.index, partial, refused)
	return p.state.endPieceWrite(piece, refused == nil), err
}

// checkWrite handles the result of writing all or a part of piece i; refused is the store's error.
// It returns an error only if the pull cannot go on. The caller still has its claim on the piece.
func (s *storage) checkWrite(p *pull, restarts int, i swarm.PieceIndex, partial *store.Partial, refused error) error {
	if refused == nil || !p.state.isCurrent(restarts) {
		return nil
	}
	refused = fmt.Errorf("write piece %d of %s: %w", i, p.digest, refused)
	if s.diskFailed(p, partial.Size(), min(partial.Size(), partial.PieceSize()), refused) {
		return nil
	}
	return &storeError{refused}
}
