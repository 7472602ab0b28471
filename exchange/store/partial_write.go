package store

import (
	"crypto/sha256"
	"fmt"
	"slices"
)

// WritePart stores bytes of piece i from offset at in the piece, while the end of the piece is still
// on its way. at is 0, or the end of the part before. The file has the bytes, but the piece stays
// missing until FinishPiece, and a later Begin does not know of them. If the piece is held already,
// WritePart changes nothing and returns ErrConflict.
func (p *Partial) WritePart(i int, at int64, data []byte) (err error) {
	defer describe("write part of a piece of", p.e.digest, &err)
	_, n := p.layout.span(i)
	if at < 0 || at+int64(len(data)) >= n {
		return fmt.Errorf("%d bytes at %d of piece %d: %w", len(data), at, i, ErrInvalid)
	}
	if _, err := p.claimPiece(i, Hash{}); err != nil {
		return err
	}
	defer p.releasePiece(i)
	written, err := p.writeData(i, at, data)
	if err != nil {
		return noSpace(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pieces[i].written = written
	return nil
}

// writeData writes bytes of a claimed piece, which begin it or follow those that are there. It returns
// the checksums of the piece up to their end.
func (p *Partial) writeData(i int, at int64, data []byte) (written checksums, err error) {
	if at > 0 {
		p.mu.Lock()
		written = p.pieces[i].written
		p.mu.Unlock()
		written.sums = slices.Clone(written.sums) // readers use the old ones
	}
	if at != written.n {
		return written, fmt.Errorf("piece %d has %d bytes, not %d: %w", i, written.n, at, ErrInvalid)
	}
	if err := p.makeRoomFor(i); err != nil {
		return written, err
	}
	_, _ = written.Write(data)
	off, _ := p.layout.span(i)
	_, err = p.data.WriteAt(data, off+at)
	return written, err
}

func (p *Partial) lacksRoom(i int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.roomless != nil && p.roomless[i]
}

// makeRoomFor gives a claimed piece its room in the store, unless it has some.
func (p *Partial) makeRoomFor(i int) error {
	if !p.lacksRoom(i) {
		return nil
	}
	_, n := p.layout.span(i)
	return p.s.grow(p.e, n, func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.roomless[i] = false
		return nil
	})
}

// FinishPiece stores piece i. WritePart has stored the bytes before offset at, if there are any, and
// data has the rest. sum and step are what a Summer has made of exactly these bytes; the store
// relies on sum until a restart. Unless step is zero, the store need not hash the piece again for
// the digest of the blob. proof has at most MaxProof bytes and shows which node has signed sum; the
// store keeps it as it is. FinishPiece keeps neither data nor proof.
//
// Different pieces can be written in parallel. A second call for the same piece waits for the
// first. If the piece is held already, FinishPiece returns nil for the same sum and ErrConflict
// for another one. After an error the piece is still missing and may be written again;
// ErrNoSpace means that the disk is full.
func (p *Partial) FinishPiece(i int, at int64, data []byte, sum Hash, step Step, proof []byte) (err error) {
	defer describe("write a piece of", p.e.digest, &err)
	_, n := p.layout.span(i)
	if n == 0 || at < 0 || at+int64(len(data)) != n || len(proof) > MaxProof {
		return fmt.Errorf("%d bytes at %d of piece %d, %d of proof: %w", len(data), at, i, len(proof), ErrInvalid)
	}
	if mine, err := p.claimPiece(i, sum); err != nil || !mine {
		return err
	}
	defer p.releasePiece(i)
	r := record{piece: i, hash: sum, proof: append([]byte(nil), proof...)}
	p.mu.Lock()
	r.fromRange = p.roomless != nil
	p.mu.Unlock()
	written, err := p.writeData(i, at, data)
	if err == nil {
		r.at, err = p.journal.Append(r)
	}
	if err != nil {
		return noSpace(err)
	}
	p.flushPiece(i)
	if step.noted != nil {
		p.writeCheckpoints(i, ofPiece, step.noted[:]...)
	}
	if step.n == n-n%sha256.BlockSize {
		p.hasher.AddStep(i, step)
	}
	if prefix, grown := p.addPiece(r, written); grown && !p.needsNoHasher() {
		p.hasher.Grow(prefix)
	}
	p.s.noteAllocated(p.e, n)
	return nil
}

// claimPiece marks piece i as being written by the caller, who has to call releasePiece. It returns
// false if the piece is stored already, with the same hash.
func (p *Partial) claimPiece(i int, sum Hash) (bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch pc := &p.pieces[i]; {
		case p.access == accessClosed:
			return false, ErrClosed
		case pc.state == pieceHeld && pc.hash != sum:
			return false, ErrConflict
		case pc.hash != sum && pc.hash != Hash{} && sum != Hash{}: // see DropDamaged
			return false, ErrConflict
		case pc.state == pieceHeld:
			return false, nil
		case p.broken != nil:
			return false, p.broken
		case p.access == accessOpen && pc.state == pieceMissing:
			pc.state = pieceWriting
			p.writers++
			return true, nil
		}
		p.cond.Wait()
	}
}

// releasePiece ends what claimPiece allowed. Unless addPiece was called, the piece is missing again.
func (p *Partial) releasePiece(i int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pieces[i].state == pieceWriting {
		p.pieces[i].state = pieceMissing
	}
	p.writers--
	p.cond.Broadcast()
}

// addPiece marks a piece as held. It returns how many bytes from the start of the blob are held
// without a gap, and whether these have become more.
func (p *Partial) addPiece(r record, written checksums) (prefix int64, grown bool) {
	_, n := p.layout.span(r.piece)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pieces[r.piece] = piece{state: pieceHeld, hash: r.hash, proof: r.proof, at: r.at, written: written, fromRange: r.fromRange}
	p.held++
	p.bytes += n
	grown = r.piece == p.prefix
	for p.prefix < len(p.pieces) && p.pieces[p.prefix].state == pieceHeld {
		p.prefix++
	}
	return p.prefixBytes(), grown
}
