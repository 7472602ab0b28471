package exchange

import (
	"fmt"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// A pull of the whole blob fetches again the pieces that readers of ranges have left, because no
// node has verified them (swarm/leftovers.go). Such pieces are stale until they have come again.
// They stay on disk unless one of them comes with other bytes. So a pull that fails in an outage
// takes nothing away from lazy pullers.

// continuesRanges reports whether a client wants the end of a blob of which this node has fetched
// ranges. The client has probably read those ranges itself, and a pull of the whole blob would
// fetch them again.
func (x *Exchange) continuesRanges(w demand) bool {
	if w.Extent != fetch.RangesThenRest || w.part().off == 0 || w.part().end != w.Size {
		return false
	}
	info, err := x.store.Stat(w.Digest)
	return err == nil && info.FromRanges
}

// SizeFromRanges returns the size of a blob of which the disk has some ranges, or else -1.
func (x *Exchange) SizeFromRanges(q fetch.Request) int64 {
	info, err := x.store.Stat(storeName(q))
	if err != nil || !info.FromRanges {
		return -1
	}
	return info.Size
}

// maxRangeCounts limits the number of oversized blobs in Exchange.readInRanges.
const maxRangeCounts = 1024

// countRange notes a range, and reports whether clients have asked for over half of its blob's pieces.
func (x *Exchange) countRange(w demand) (most bool) {
	l := swarm.LayoutOf(w.Size)
	read := swarm.NewBitmap(l.Pieces())
	if before, _ := x.readInRanges.Get(w.Digest); before.Len() == read.Len() {
		read = before.Clone()
	}
	part := w.part()
	for off := part.off - part.off%l.PieceSize; off < min(part.end, w.Size); off += l.PieceSize {
		read.Set(l.Piece(off))
	}
	x.readInRanges.Add(w.Digest, read)
	return read.Count() > read.Len()/2
}

// isOversized reports whether the store had no room for the whole blob when the pull's first range came.
func (s *storage) isOversized(p *pull, size int64) bool {
	p.sizedUp.Do(func() {
		info, _ := s.store.Stat(p.digest)
		p.oversized = s.store.FitsForClient(max(size-info.Room, 0)) != nil
	})
	return p.oversized
}

// reserveBlob turns a blob that was begun for ranges into one that is fetched whole.
func (s *storage) reserveBlob(a swarm.ReserveBlob) {
	p := s.pulls.get(a.Digest)
	if p == nil {
		return
	}
	p.changeOffers(func(o *offers) { o.leftover.addBitmap(a.Stale) })
	none := a.Stale.Count() == 0
	p.state.markStale(a.Stale)
	s.storeTask(p, func() {
		partial := p.state.partial()
		if partial == nil {
			return
		}
		if err := s.withRoom(p, partial.Reserve); err != nil {
			s.diskFailed(p, partial.Size(), partial.Size()-partial.Held(), err)
		} else if none {
			p.dropping.Lock()
			defer p.dropping.Unlock()
			s.forgetStale(p)
		}
	})
}

// reuseStale lets a pull go on with its stale pieces, unless they are gone. It runs in the event loop.
func (x *Exchange) reuseStale(d digest.Digest) {
	if p := x.pulls.get(d); p != nil {
		if size, have, ok := p.state.reuseStale(); ok {
			x.loop.pending = append(x.loop.pending, swarm.Held{Digest: d, Size: size, Have: have})
		}
	}
}

// confirmsStale reports whether a piece that has come is on disk already, as a stale one. If the stale
// one has other bytes, it drops all stale pieces.
func (s *storage) confirmsStale(p *pull, piece arrivedPiece) bool {
	p.dropping.Lock()
	defer p.dropping.Unlock()
	verdict := p.state.compareStale(piece)
	if verdict == unlikeStale || verdict == lastOfStale {
		s.forgetStale(p)
	}
	return verdict == sameAsStale || verdict == lastOfStale
}

// forgetStale drops the stale pieces from the pull and the store. The remaining pieces then no
// longer count as fetched for ranges. The caller holds p.dropping.
func (s *storage) forgetStale(p *pull) {
	partial, stale := p.state.takeStale()
	if partial == nil {
		return
	}
	if err := partial.Forget(stale); err != nil {
		s.diskFailed(p, partial.Size(), partial.PieceSize(), fmt.Errorf("drop unverified pieces of %s: %w", p.digest, err))
	}
}

// awaitDrop waits until the store has dropped the stale pieces that the pull has just made missing.
// Until then, the blocks of such a piece cannot be written.
func (p *pull) awaitDrop() {
	p.dropping.Lock()
	defer p.dropping.Unlock()
}
