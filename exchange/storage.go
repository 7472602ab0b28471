package exchange

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/opencontainers/go-digest"
)

// pieceKeeper holds the pieces of a pull. It is onDisk, unless diskFailed (window.go) has replaced
// that. The caller holds pull.mu, except for keep and read.
type pieceKeeper interface {
	// hasRoom reports whether an origin fetch may go on to piece i now.
	hasRoom(i swarm.PieceIndex) bool
	// keep takes a piece. The results are those of keepPiece.
	keep(ctx context.Context, x *Exchange, piece arrivedPiece) (kept bool, err error)
	// readable returns how far a local reader at offset off may read. part is as in Reader.
	readable(off, end int64, part bool) (ready int64, arriving *arrival)
	// hash returns the attested hash of a piece that is here.
	hash(i swarm.PieceIndex) swarm.Hash
	// read fills b, or its start, with readable bytes at the reader's offset. It returns errMoved if
	// they are gone, and the reader has to wait for them again.
	read(r *Reader, b []byte) (int, error)
	// refusal returns why pieces do not go into the blob's file, or nil while they do.
	refusal() error
	// close frees what the keeper holds, when the pull has finished.
	close()
}

// onDisk holds pieces in the blob's file. reader.go has readable and read.
type onDisk struct{ *pull }

func (onDisk) hasRoom(swarm.PieceIndex) bool { return true }
func (onDisk) refusal() error                { return nil }
func (onDisk) close()                        {}

func (p onDisk) hash(i swarm.PieceIndex) swarm.Hash {
	switch {
	case p.disk.complete != nil:
		return swarm.Hash(p.disk.complete.Hash(int(i)))
	case p.disk.partial != nil:
		return swarm.Hash(p.disk.partial.Hash(int(i)))
	}
	return swarm.Hash{}
}

// blobFile reads the file of a pull. It returns no bytes that the disk has changed: see
// store.Partial.ReadAt and store.Blob.ReadAt.
type blobFile interface {
	io.ReaderAt
	io.Closer
}

// diskBlob is the blob of a pull on disk. tasks has its own lock; pull.mu guards the other fields.
type diskBlob struct {
	tasks taskQueue // runs open, verify, reset and close in the order the core asked for

	partial  *store.Partial                     // until the blob is complete
	complete *store.Blob                        // after that
	file     blobFile                           // of either one, for readers and uploads
	suspect  bool                               // the commit has failed: peers get nothing more
	repairs  int                                // how often damaged pieces were dropped (repair.go)
	writes   map[swarm.PieceIndex]chan struct{} // pieces being written; closed when written
	resets   int                                // resets to carry out before another piece is written
	openSize int64                              // size of the blob that the core believes to be open; -1: none
	err      error                              // the store's error that ends the pull
}

// closeFile closes the file that readers and uploads read. The caller holds pull.mu.
func (d *diskBlob) closeFile() {
	if d.file != nil {
		_ = d.file.Close()
		d.file = nil
	}
}

// storeTask runs f in the background, after the pull's earlier store operations.
func (x *Exchange) storeTask(p *pull, f func()) { p.disk.tasks.add(x.workers.start, f) }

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
			x.post(swarm.Held{Digest: p.digest, Size: p.pieces.size, Have: swarm.FullBitmap(p.pieces.layout.Pieces())})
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
		partial := p.partial()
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
	p.mu.Lock()
	if p.disk.err == nil {
		log.Warnw("cannot store the blob, giving up its fetch", "blob", p.digest, "err", err)
		p.disk.err = err
	}
	p.users.close()
	p.mu.Unlock()
	x.post(pullEvent{swarm.OpenFailed{Digest: p.digest}, p})
}

// tellOpen tells the core that a blob is open, and then lets writers add pieces. The core ignores
// pieces of a blob that it does not know to be open.
func (x *Exchange) tellOpen(p *pull, size int64, ev swarm.Event) {
	x.post(pullEvent{ev, p})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disk.openSize = size
	p.signal()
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
	if p.partial() == nil {
		if err := p.beginPartial(x.store, a.Size, a.Sparse); err != nil {
			return swarm.Bitmap{}, err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pieces.have.Clone(), nil
}

// dropOtherSize deletes the pull's partial blob if it was begun with another size, which has
// turned out wrong.
func (p *pull) dropOtherSize(size int64) error {
	p.mu.Lock()
	partial := p.disk.partial
	if partial == nil || p.pieces.size == size {
		p.mu.Unlock()
		return nil
	}
	p.disk.partial, p.phase, p.disk.openSize = nil, opening, -1
	p.restart()
	p.disk.closeFile()
	p.signal()
	p.mu.Unlock()
	p.awaitWrites()
	return partial.Discard()
}

// partial returns the pull's partial blob in the store, nil if there is none.
func (p *pull) partial() *store.Partial {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.disk.partial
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
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disk.partial, p.disk.file = partial, f
	p.pieces = newPieces(size, have)
	if p.phase == opening {
		p.phase = filling
	}
	p.signal()
	return nil
}

// closePartial closes the pull's partial blob, which stays on disk for peers and the next pull.
func (p *pull) closePartial() {
	p.mu.Lock()
	partial := p.disk.partial
	p.disk.partial = nil
	p.mu.Unlock()
	if partial == nil {
		return
	}
	if err := partial.Close(); err != nil {
		log.Warnw("cannot close partial blob", "blob", p.digest, "err", err)
	}
}

// useStored ends a pull whose blob has come into the store in another way. The pull's
// readers go on with the blob in the store. It returns false if the blob cannot be opened.
func (x *Exchange) useStored(p *pull) bool {
	blob, err := x.store.Get(p.digest)
	if err != nil {
		return false
	}
	p.mu.Lock()
	p.disk.complete, p.disk.file = blob, blob
	p.pieces = newPieces(blob.Size(), swarm.FullBitmap(swarm.LayoutOf(blob.Size()).Pieces()))
	p.phase = verified
	p.signal()
	p.mu.Unlock()
	x.finishPull(p)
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
		k := p.currentKeeper()
		if kept, err = k.keep(ctx, x, piece); kept || err != nil || k == p.currentKeeper() {
			return kept, err
		}
	}
}

func (p *pull) currentKeeper() pieceKeeper {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.keeper
}

func (d onDisk) keep(_ context.Context, x *Exchange, piece arrivedPiece) (kept bool, err error) {
	return x.write(d.pull, piece.restarts, piece.index, func(partial *store.Partial) error {
		d.checkArrival(piece)
		return partial.FinishPiece(int(piece.index), 0, piece.data, store.Hash(piece.att.Hash), piece.step, piece.att.Proof())
	}, func() { d.addPiece(piece.index, piece.att, piece.from) })
}

// write calls f to write all or a part of piece i to the blob's file, and then calls done while it
// holds p.mu. The results are those of keepPiece. If written is false, done is not called.
func (x *Exchange) write(p *pull, restarts int, i swarm.PieceIndex, f func(*store.Partial) error, done func()) (written bool, err error) {
	partial := p.claimWrite(restarts, i)
	if partial == nil {
		return false, nil
	}
	refused := f(partial)
	if refused != nil && p.isCurrent(restarts) {
		refused = fmt.Errorf("write piece %d of %s: %w", i, p.digest, refused)
		if !x.diskFailed(p, partial.Size(), min(partial.Size(), partial.PieceSize()), refused) {
			err = &storeError{refused}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.disk.writes[i])
	delete(p.disk.writes, i)
	written = refused == nil && p.restarts == restarts
	if written && !p.pieces.have.Has(i) {
		done()
	}
	return written, err
}

// awaitWrites waits for the writes under way. The caller has made sure that no others begin.
func (p *pull) awaitWrites() {
	p.mu.Lock()
	writes := slices.Collect(maps.Values(p.disk.writes))
	p.mu.Unlock()
	for _, written := range writes {
		<-written
	}
}

// mayWrite reports whether piece i is missing and can go into the blob's file. The caller holds
// p.mu.
func (p *pull) mayWrite(i swarm.PieceIndex) bool {
	return p.phase == filling && p.keeper.refusal() == nil && !p.pieces.have.Has(i)
}

// claimWrite makes the caller the only writer of a piece, waiting for another writer to finish. It
// returns the partial blob to write to, or nil if the piece is here already or cannot be written
// any more.
func (p *pull) claimWrite(restarts int, i swarm.PieceIndex) *store.Partial {
	for {
		p.mu.Lock()
		if p.restarts != restarts || !p.mayWrite(i) {
			p.mu.Unlock()
			return nil
		}
		wait := p.disk.writes[i]
		if p.disk.resets > 0 {
			wait = p.changed
		}
		if wait == nil {
			p.disk.writes[i] = make(chan struct{})
			partial := p.disk.partial
			p.mu.Unlock()
			return partial
		}
		p.mu.Unlock()
		<-wait
	}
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
		partial := p.partial()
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
		p.mu.Lock()
		p.phase = verified
		p.signal()
		p.mu.Unlock()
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
	p.mu.Lock()
	p.disk.complete, p.disk.partial = blob, nil
	p.signal()
	p.mu.Unlock()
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
	size, _ := p.layout()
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
	p.mu.Lock()
	if end != nil {
		p.fail(end)
	}
	p.restart()
	if p.pieces.size >= 0 {
		p.pieces = newPieces(p.pieces.size, swarm.NewBitmap(p.pieces.layout.Pieces()))
	}
	p.flowing, p.doubted = false, true
	p.disk.resets++
	p.signal()
	p.mu.Unlock()
	x.storeTask(p, func() {
		if err := p.resetPartial(); err != nil {
			x.storeFailed(p, fmt.Errorf("drop pieces of %s: %w", d, err))
		}
	})
}

// resetPartial deletes all pieces of the pull's partial blob in the store. Then new ones may be
// written.
func (p *pull) resetPartial() error {
	p.awaitWrites()
	var err error
	if partial := p.partial(); partial != nil {
		err = partial.Reset()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disk.resets--
	p.signal()
	return err
}
