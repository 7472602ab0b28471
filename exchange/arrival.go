package exchange

import (
	"context"
	"crypto/sha256"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

const (
	// maxArrivals is how many pieces of one blob may be here in part. Further ones are fetched whole.
	maxArrivals = 1024
	// blockWait is how long a peer waits for the next block of a piece that this node is receiving.
	blockWait = 2 * time.Second
	// proofWait is how long local readers wait for a piece from peers to be proven. After that they get
	// its blocks as they come: some clients give up if they get nothing for ten seconds.
	proofWait = time.Second
	// wholeTime is how long a peer's pieces are taken only as a whole after it sent wrong blocks.
	wholeTime = time.Hour
	// maxWholeOnly is of how many such peers the node remembers that.
	maxWholeOnly = 1024
)

var (
	errDropped = errors.New("blocks of the piece were dropped")
	errStalled = errors.New("the rest of the piece does not come")
)

// arrival is a piece that comes from peers or the origin block by block. Each block is written to the
// blob's file at once. From there, peers and readers get it while the rest of the piece is still on its
// way. If the sender is lost, the next one sends only the blocks that are missing.
//
// A block alone proves nothing. So the last block is held back until the whole piece matches the hash
// that its attester signed: nobody gets all of a wrong piece from an honest node. A peer that sends all of
// one has therefore lied. One that breaks off may have got the wrong blocks from somebody else.
type arrival struct {
	x        *Exchange
	pull     *pull
	restarts int // of the pull, when the arrival began
	index    swarm.PieceIndex
	off, n   int64 // offset of the piece in the blob, and its length
	block    int64 // bytes
	began    time.Time
	state    store.State // of the blob's digest at the start of the piece, as far as it is known

	adding sync.Mutex    // held while a block is added
	sum    *store.Summer // of the blocks that are here; adding guards it

	// pull.mu guards what follows.
	here       int64            // bytes from the start of the piece that are in the file
	hash       swarm.Hash       // of these bytes
	direct     int64            // how many of them this node has read from the origin itself
	att        wire.Attestation // known once the piece is complete
	from       []*Supplier      // one for each answer that brought blocks
	fromOrigin bool             // the origin is sending the blocks, and nobody else may
	senders    int              // running transfers that bring blocks
	dropped    bool             // the file may have other bytes now
	damaged    bool             // the disk has changed blocks: nobody gets more before the piece is repaired
	changed    chan struct{}    // closed at the next change; nil while nobody waits for it
}

// joinArrival returns the arrival of the piece that d brings. The caller adds the blocks as they
// come, and calls leave at the end. joinArrival returns nil if the piece has to be received as a
// whole.
func (p *pull) joinArrival(d *download) *arrival {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.restarts != d.restarts || !d.inBlocks || !p.keepsBlocks(d.Piece) {
		return nil
	}
	a := p.arrivals[d.Piece]
	if a == nil && d.start == 0 && len(p.arrivals) < maxArrivals {
		a = p.newArrival(d.x, d.Piece, d.state)
	}
	if a == nil || a.fromOrigin || d.start > a.here {
		return nil
	}
	a.senders++
	return a
}

// originArrival returns an arrival for a piece that this node is about to read from the origin. It
// returns nil if the blocks are of no use one by one: the piece has only one, is here already or comes
// from a peer too.
func (p *pull) originArrival(f *originFetch, i swarm.PieceIndex) *arrival {
	state := f.stateAt(i)
	p.mu.Lock()
	defer p.mu.Unlock()
	_, n := p.pieces.layout.Span(i)
	if p.restarts != f.restarts || !p.keepsBlocks(i) || p.arrivals[i] != nil || len(p.arrivals) >= maxArrivals || n <= wire.BlockSize(p.pieces.size) {
		return nil
	}
	a := p.newArrival(f.x, i, state)
	a.fromOrigin = true
	a.senders++
	return a
}

// newArrival makes an arrival for piece i. The caller holds p.mu.
func (p *pull) newArrival(x *Exchange, i swarm.PieceIndex, state store.State) *arrival {
	a := &arrival{
		x: x, pull: p, restarts: p.restarts, index: i, block: wire.BlockSize(p.pieces.size), began: time.Now(),
		state: state, sum: store.NewSummer(state),
	}
	a.off, a.n = p.pieces.layout.Span(i)
	p.arrivals[i] = a
	return a
}

// keepsBlocks reports whether piece i is missing and its blocks can go to disk. A blob that has failed
// its digest check comes in whole pieces, so that the signer of each is known in advance. The caller
// holds p.mu.
func (p *pull) keepsBlocks(i swarm.PieceIndex) bool {
	return p.mayWrite(i) && !p.doubted
}

// missingBlocks returns the number of the first block of piece i that is missing here. inBlocks is false if
// the piece has to be fetched as a whole. The caller holds p.mu.
func (p *pull) missingBlocks(i swarm.PieceIndex) (first int, inBlocks bool) {
	_, n := p.pieces.layout.Span(i)
	block := wire.BlockSize(p.pieces.size)
	if !p.keepsBlocks(i) || n <= block {
		return 0, false
	}
	if a := p.arrivals[i]; a != nil && !a.fromOrigin {
		first = int(a.here / block)
	}
	return first, true
}

// leave ends a transfer that joinArrival or originArrival began.
func (a *arrival) leave() {
	p := a.pull
	p.mu.Lock()
	defer p.mu.Unlock()
	a.fromOrigin = false
	if a.senders--; a.senders == 0 && a.here == 0 && p.arrivals[a.index] == a {
		delete(p.arrivals, a.index)
	}
}

// add writes the block that begins at offset at of the piece to the blob's file. With the last block it
// calls attest, which gets the hash of the piece and returns its attestation, or an error if the piece is
// wrong. add returns false if the block was here already, or is of no use any more.
func (a *arrival) add(at int64, data []byte, from *Supplier, attest func(swarm.Hash) (wire.Attestation, error)) (added bool, err error) {
	a.adding.Lock()
	defer a.adding.Unlock()
	p := a.pull
	p.mu.Lock()
	needed := !a.dropped && at == a.here
	if needed && !slices.Contains(a.from, from) {
		a.from = append(a.from, from)
	}
	p.mu.Unlock()
	if !needed {
		return false, nil
	}
	a.sum.Add(data)
	sum, step := a.sum.Sum()
	end, hash := at+int64(len(data)), swarm.Hash(sum)
	last := end == a.n
	var att wire.Attestation
	if last {
		if att, err = attest(hash); err != nil {
			return false, a.disprove(err)
		}
	}
	_, err = a.x.write(p, a.restarts, a.index, func(partial *store.Partial) error {
		p.mu.Lock()
		dropped := a.dropped // by a write that came first, and may have left other bytes in the file
		p.mu.Unlock()
		switch {
		case dropped:
			return nil
		case last:
			return partial.FinishPiece(int(a.index), at, data, sum, step, att.Proof())
		}
		return partial.WritePart(int(a.index), at, data)
	}, func() {
		if added = !a.dropped; !added {
			return
		}
		a.here, a.hash = end, hash
		if from.Source == fromOrigin {
			a.direct = end
		}
		a.signal()
		if last {
			p.addPiece(a.index, att, *from)
		} else if at == 0 {
			p.flowing = true
			p.signal()
		}
	})
	return added, err
}

// disprove drops the blocks, because the piece is wrong; err says why. If one answer brought all of
// it, its sender is to blame, and disprove returns err. Several senders may have had the blocks from
// others. In both cases their pieces are passed on only as a whole from now on.
func (a *arrival) disprove(err error) error {
	a.pull.mu.Lock()
	a.drop()
	from, here := a.from, a.here
	a.pull.mu.Unlock()
	a.x.counters.duplicate.Add(here)
	for _, s := range from {
		if s.Peer != "" {
			a.x.wholeOnly.Add(s.Peer, time.Now())
		}
	}
	if len(from) == 1 {
		return err
	}
	return failure(swarm.FailedBusy, "blocks from %d answers: %w", len(from), err)
}

// sendsWhole reports whether the pieces of a peer are to be taken only as a whole.
func (x *Exchange) sendsWhole(id peer.ID) bool {
	since, ok := x.wholeOnly.Get(id)
	return ok && time.Since(since) < wholeTime
}

// has reports whether the block at offset at of the piece is here.
func (a *arrival) has(at int64) bool {
	a.pull.mu.Lock()
	defer a.pull.mu.Unlock()
	return !a.dropped && a.here > at
}

// checkArrival is called when a whole piece has come in another way, before it overwrites the
// blocks that are here. If these blocks differ from the piece, they are dropped, and transfers
// that have already passed them on fail.
func (p *pull) checkArrival(piece arrivedPiece) {
	p.mu.Lock()
	a := p.arrivals[piece.index]
	if a == nil || a.restarts != piece.restarts {
		p.mu.Unlock()
		return
	}
	here, hash := a.here, a.hash
	p.mu.Unlock()
	if here > 0 && swarm.Hash(sha256.Sum256(piece.data[:here])) != hash {
		_ = a.disprove(errDropped)
	}
}

// drop ends an arrival whose blocks are of no use any more. The caller holds pull.mu.
func (a *arrival) drop() {
	a.dropped = true
	if a.pull.arrivals[a.index] == a {
		delete(a.pull.arrivals, a.index)
	}
	a.signal()
}

// signal wakes all who wait for a change. The caller holds pull.mu.
func (a *arrival) signal() {
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}

// watch returns a channel that is closed at the next change. The caller holds pull.mu.
func (a *arrival) watch() <-chan struct{} {
	if a.changed == nil {
		a.changed = make(chan struct{})
	}
	return a.changed
}

// held returns for how long the blocks are still held back from local readers. The caller holds pull.mu.
func (a *arrival) held() time.Duration {
	if a.fromOrigin {
		return 0
	}
	return max(0, proofWait-time.Since(a.began))
}

// readable returns up to which offset of the blob a local reader may read blocks, if its range stops
// at end. Blocks from peers may be wrong, so the last byte of the range waits for the whole piece.
// The caller holds pull.mu.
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
// pull.mu.
func (a *arrival) lost() bool {
	return a.dropped || a.pull.restarts != a.restarts
}

// await waits for bytes at offset off of the blob, and returns the offset at which they end. It fails if
// no block comes for blockWait.
func (a *arrival) await(ctx context.Context, off int64) (end int64, err error) {
	var timer *time.Timer
	for {
		a.pull.mu.Lock()
		lost := a.lost()
		end = a.off + a.here
		var changed <-chan struct{}
		if !lost && end <= off {
			changed = a.watch()
		}
		a.pull.mu.Unlock()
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

// attested returns the attestation of the piece, once all of it is here.
func (a *arrival) attested() wire.Attestation {
	a.pull.mu.Lock()
	defer a.pull.mu.Unlock()
	return a.att
}

// ReadAt reads blocks at offset off of the blob. It never returns bytes that have replaced them.
// If the disk has changed them, the piece is repaired when it is read after its end has come.
func (a *arrival) ReadAt(b []byte, off int64) (int, error) {
	a.pull.mu.Lock()
	f := a.pull.disk.file
	a.pull.mu.Unlock()
	if f == nil {
		return 0, errDropped
	}
	n, err := f.ReadAt(b, off)
	a.pull.mu.Lock()
	defer a.pull.mu.Unlock()
	if a.lost() {
		return 0, errDropped
	}
	if isDamage(err) {
		a.damaged = true
		return 0, errDropped
	}
	return n, err
}

// readBack reads the blocks that add has stored, and reports whether the file still has them.
func (a *arrival) readBack(blocks []byte) bool {
	if _, err := a.ReadAt(blocks, a.off); err != nil {
		return false
	}
	hash := swarm.Hash(sha256.Sum256(blocks))
	a.pull.mu.Lock()
	defer a.pull.mu.Unlock()
	return hash == a.hash
}
