package exchange

import (
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/dataport"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// Lazy pullers, and pulls that were given up, leave partial blobs in the store. Peers get their
// pieces as they get those of complete blobs: from the store, without a pull. The core is told of
// such a blob when a client or peer asks for it, and forgets it again later.

// keepPartial closes the partial blob of a pull that has ended, and announces the pieces that stay.
// If the blob has run out of room and has pieces that were fetched for ranges, all of it is
// deleted, because this node could never verify those pieces.
func (x *Exchange) keepPartial(p *pull) {
	partial, full := p.state.takePartial()
	switch {
	case partial == nil:
	case full && partial.FromRanges():
		if err := partial.Discard(); err != nil {
			log.Warnw("cannot delete partial blob", "blob", p.digest, "err", err)
		}
	default:
		if err := partial.Close(); err != nil {
			log.Warnw("cannot close partial blob", "blob", p.digest, "err", err)
		}
	}
	if _, err := x.store.Stat(p.digest); err != nil {
		x.post(swarm.Dropped{Digest: p.digest})
	}
	x.provide(p.digest)
}

// introducePartial tells the core which pieces the store has of a closed partial blob, if the blob
// has the given size. A negative size stands for any.
func (s *storage) introducePartial(d digest.Digest, size int64) {
	info, pieces := s.store.ListPieces(d)
	if len(pieces) == 0 || size >= 0 && size != info.Size {
		return
	}
	l := swarm.LayoutOf(info.Size)
	if info.PieceSize != l.PieceSize {
		return
	}
	have := swarm.NewBitmap(l.Pieces())
	for _, i := range pieces {
		have.Set(swarm.PieceIndex(i))
	}
	s.post(swarm.Held{Digest: d, Size: info.Size, Have: have, Closed: true, FromRanges: info.FromRanges})
}

// openPartialPiece finds a piece of a partial blob in the store.
func (s *storage) openPartialPiece(d digest.Digest, i swarm.PieceIndex) (*localPiece, error) {
	stored, err := s.store.GetPiece(d, int(i))
	if err != nil {
		return nil, err
	}
	l := swarm.LayoutOf(stored.BlobSize)
	if stored.PieceSize != l.PieceSize {
		_ = stored.Close()
		return nil, errNotHere
	}
	s.introduceBlob(d)
	off, n := l.Span(i)
	return &localPiece{
		Piece: dataport.Piece{Off: off, Size: n, Source: stored}, blob: stored.BlobSize,
		hash: stored.Hash, proof: stored.Proof, check: stored.Check, close: func() { _ = stored.Close() },
	}, nil
}

// introduceBlob tells the core what the store has of a blob: all, a part or nothing. It is called before
// the core gets a peer's message about the blob. The core may have forgotten the blob, and it hears of an
// eviction only when the files are deleted.
func (s *storage) introduceBlob(d digest.Digest) {
	if s.pulls.get(d) != nil {
		return
	}
	info, err := s.store.Stat(d)
	if err != nil {
		s.post(swarm.Dropped{Digest: d})
		return
	}
	if !info.Complete {
		s.introducePartial(d, -1)
		return
	}
	l := swarm.LayoutOf(info.Size)
	if info.PieceSize == l.PieceSize {
		s.post(swarm.Held{Digest: d, Size: info.Size, Have: swarm.FullBitmap(l.Pieces())})
	}
}

// nameOf implements wire.Names.
func (s *storage) nameOf(id digest.Digest) digest.Digest {
	if p := s.pulls.get(id); p != nil {
		return p.digest
	}
	return s.store.NameOf(id)
}
