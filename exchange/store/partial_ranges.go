package store

import (
	"fmt"
	"slices"
)

// FromRanges reports whether the partial holds a piece that was written after BeginSparse and
// before Reserve. Such a piece was fetched for a range, with no plan to verify the whole blob. The
// mark outlasts Close and a restart, and ends with Forget or Reset.
func (p *Partial) FromRanges() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.pieces, func(pc piece) bool { return pc.fromRange })
}

// ReservePieces makes room for a run of pieces before they are written. Close gives back the room of
// pieces that were never written.
func (p *Partial) ReservePieces(first, count int) (err error) {
	defer describe("make room for pieces of", p.e.digest, &err)
	for i := max(first, 0); i < min(first+count, len(p.pieces)) && err == nil; i++ {
		if !p.lacksRoom(i) {
			continue
		}
		if mine, _ := p.claimPiece(i, Hash{}); mine { // else it is stored, or its write reports the error
			err = p.makeRoomFor(i)
			p.releasePiece(i)
		}
	}
	return err
}

// Forget makes some pieces missing, also for a later Begin. They may be written again with other
// hashes. The pieces that stay no longer count for FromRanges. Forget waits for writes in progress.
// If it cannot write the journal, the partial takes no more pieces, and Close removes it.
func (p *Partial) Forget(pieces []int) (err error) {
	defer describe("forget pieces of", p.e.digest, &err)
	if slices.ContainsFunc(pieces, func(i int) bool { return i < 0 || i >= len(p.pieces) }) {
		return fmt.Errorf("no such piece: %w", ErrInvalid)
	}
	if err := p.takeExclusive(); err != nil {
		return err
	}
	defer p.endExclusive(accessOpen)
	p.mu.Lock()
	for _, i := range pieces {
		p.dropPiece(i)
		p.pieces[i] = piece{}
	}
	var stay []record
	for i := range p.pieces {
		if p.pieces[i].fromRange = false; p.has(i) {
			stay = append(stay, p.pieces[i].record(i))
		}
	}
	p.mu.Unlock()
	if len(pieces) > 0 {
		p.hashFromStart()
	}
	err = p.journal.Clear()
	for i := 0; i < len(stay) && err == nil; i++ {
		stay[i].at, err = p.journal.Append(stay[i])
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.broken = err
		return noSpace(err)
	}
	for _, r := range stay {
		p.pieces[r.piece].at = r.at
	}
	return nil
}
