package exchange

import (
	"context"
	"crypto/sha256"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// If the exchange fails to deliver a blob, its client gets the blob straight from the origin. These
// bytes are stored too, or an image that the host has pulled would be missing in the next outage.

// Keeper takes a copy of a blob while that is passed on to a client. One goroutine uses it.
type Keeper interface {
	// Write takes the next bytes. It never fails: if the disk refuses them, the blob is not kept.
	Write([]byte) (int, error)
	// Keep stores the blob in the background. The caller has written all of it, and has checked its
	// digest. public says that the origin has sent it to a request without credentials.
	Keep(public bool)
	// Close drops the bytes, unless Keep was called.
	Close()
}

// NewKeeper returns a Keeper for a blob of q.Size bytes. It returns nil if the store has the blob
// already, or has no room for it beside the blobs of other keepers.
func (x *Exchange) NewKeeper(q fetch.Request) Keeper {
	if x.Has(q) {
		return nil
	}
	spool, err := x.store.NewSpoolForClient(max(q.Size, 0))
	if err != nil {
		log.Infow("cannot store a blob that is passed on", "blob", q.Digest, "err", err)
		return nil
	}
	return &keeper{x: x, want: demand{Request: q}.forHandle(), spool: spool}
}

type keeper struct {
	x     *Exchange
	want  demand
	spool *store.Spool // nil after Keep, Close or an error
}

func (k *keeper) Write(p []byte) (int, error) {
	if k.spool == nil {
		return len(p), nil
	}
	if _, err := k.spool.Write(p); err != nil {
		log.Warnw("cannot store a blob that is passed on", "blob", k.want.Digest, "err", err)
		k.Close()
	}
	return len(p), nil
}

func (k *keeper) Keep(public bool) {
	spool := k.spool
	if spool != nil && k.x.workers.start(func() { k.x.commitSpool(spool, k.want, public) }) {
		k.spool = nil
	}
}

func (k *keeper) Close() {
	if k.spool != nil {
		_ = k.spool.Close()
		k.spool = nil
	}
}

// commitSpool makes a spool a complete blob, closes it, and tells the mesh.
func (x *Exchange) commitSpool(spool *store.Spool, w demand, public bool) {
	defer spool.Close()
	name := storeName(w.Request)
	if err := spool.Commit(name); err != nil {
		log.Warnw("cannot store a blob that is passed on", "blob", w.Digest, "err", err)
		return
	}
	if public {
		x.visibility.markPublic(name)
	}
	if p := x.pulls.get(name); p != nil {
		x.completePull(p, spool)
	}
	x.announce(name, true)
	w.Digest = name
	if h, err := x.openStored(w); err == nil {
		_ = h.Close() // this offers the blob to the seeds, as the end of any other read does
	}
}

// completePull gives the missing pieces to a pull whose blob has been stored meanwhile. Otherwise its
// readers and peers would go on waiting for the source that has stalled.
func (x *Exchange) completePull(p *pull, whole *store.Spool) {
	size := p.state.openedSize()
	if size != whole.Size() {
		return
	}
	restarts, layout, ready, err := p.state.awaitWritable(p.left, size)
	if !ready || err != nil {
		return
	}
	if restarts > 0 { // the core would convict peers by the hashes of pieces, which Held does not tell
		return
	}
	buf := make([]byte, min(size, layout.PieceSize))
	for i := range swarm.PieceIndex(layout.Pieces()) {
		if here, _, _ := p.state.findPiece(restarts, i); here {
			continue
		}
		off, n := layout.Span(i)
		piece := arrivedPiece{index: i, restarts: restarts, data: buf[:n], from: Supplier{Source: fromDisk}}
		if err := x.addPiece(p, piece, whole, off); err != nil {
			log.Debugw("cannot complete a fetch from the stored blob", "blob", p.digest, "err", err)
			return
		}
	}
	x.post(pullEvent{swarm.Held{Digest: p.digest, Size: size, Have: p.state.held()}, p})
}

// addPiece reads a piece at offset off of the whole blob, signs its hash, and gives it to the pull.
func (x *Exchange) addPiece(p *pull, piece arrivedPiece, whole *store.Spool, off int64) (err error) {
	if _, err := whole.ReadAt(piece.data, off); err != nil {
		return err
	}
	piece.att, err = x.originReads.notary.attest(p.digest, whole.Size(), piece.index, sha256.Sum256(piece.data))
	if err != nil {
		return err
	}
	_, err = onDisk{p.state}.keep(context.Background(), x.storage, p, piece)
	return err
}
