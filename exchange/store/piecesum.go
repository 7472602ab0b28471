package store

import (
	"crypto/sha256"
	"hash"

	"github.com/meshd-project/meshd/exchange/store/sha256x2"
)

// State is the inner state of SHA-256 after the bytes of a blob that come before a piece. The zero
// State means that it is not known.
type State = sha256x2.State

// Step is what one piece adds to the digest of its blob: hashing n bytes leads from one State to
// another. Only a Summer makes Steps, so a Step is always true of the bytes that it was made from.
// Whether it begins at the right State shows when the hasher gets there (hasher.go). If it does not,
// or if the Step is zero, the hasher reads the piece from the file. So a State needs no signature:
// a wrong one costs time and nothing else.
type Step struct {
	from, to State
	n        int64 // the piece's whole blocks of 64 bytes; the hasher reads what follows them
}

// End returns the State at which the next piece begins, if the Step began at the right one.
func (s Step) End() State { return s.to }

// Summer computes the SHA-256 of a piece whose bytes come in parts, and the piece's Step.
type Summer struct {
	own  hash.Hash
	step Step // zero if there is none
}

// NewSummer returns a Summer for a piece that begins at a State. If that is not known, there is no
// Step.
func NewSummer(from State) *Summer {
	return &Summer{own: sha256.New(), step: Step{from: from, to: from}}
}

// Add hashes the next part. If a part before the last ends inside a block of 64 bytes, there is no
// Step.
func (s *Summer) Add(data []byte) {
	if own := sha256x2.StateOf(s.own); own.Known() && s.step.from.Known() {
		n := len(data) - len(data)%sha256.BlockSize
		own, s.step.to = sha256x2.Advance(own, s.step.to, data[:n])
		s.step.n += int64(n)
		s.own, data = sha256x2.Resume(own, s.step.n), data[n:]
	} else {
		s.step = Step{}
	}
	_, _ = s.own.Write(data)
}

// Sum returns the hash and the Step of the parts so far.
func (s *Summer) Sum() (Hash, Step) { return Hash(s.own.Sum(nil)), s.step }

// SumPiece is a Summer for a piece in one part.
func SumPiece(data []byte, from State) (Hash, Step) {
	s := NewSummer(from)
	s.Add(data)
	return s.Sum()
}

// StepsAreCheap reports whether a Summer computes a Step in the same pass as the hash.
func StepsAreCheap() bool { return sha256x2.OnePass() }
