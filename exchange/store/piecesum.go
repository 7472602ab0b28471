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
// another. Only a Summer makes Steps, so a Step is always correct for the bytes that it was made
// from. But it may begin at a wrong State. The hasher finds that out when it reaches the piece
// (hasher.go), and then reads the piece from the file, as it does for a zero Step. So a State needs
// no signature: a wrong one costs time and nothing else.
type Step struct {
	from, to State
	n        int64        // bytes in the piece's whole 64-byte blocks; the hasher reads the rest
	noted    *checkpoints // nil: none. A piece may have them although from is not known
}

// End returns the State at which the next piece begins, if the Step began at the right one.
func (s Step) End() State { return s.to }

// Summer computes the SHA-256 of a piece whose bytes come in parts, and the piece's Step.
type Summer struct {
	own   hash.Hash
	step  Step  // zero if there is none
	added int64 // bytes

	noted *checkpoints // nil if the piece gets none
	part  int64        // bytes between them; 0 if it gets none
}

// NewSummer returns a Summer for a piece of n bytes that begins at a State. If that is not known,
// there is no Step.
func NewSummer(n int64, from State) *Summer {
	s := &Summer{own: sha256.New(), step: Step{from: from, to: from}}
	if UsesCheckpoints(n) {
		s.noted, s.part = new(checkpoints), partSize(n)
	}
	return s
}

// AddWhole adds the whole piece at once. It is faster than Add if claimed has the piece's
// checkpoints. The result does not depend on claimed, which may be nil or wrong.
func (s *Summer) AddWhole(piece, claimed []byte) {
	if s.noted != nil && len(claimed) == CheckpointsSize {
		s.addInLanes(piece[:lanes*s.part], parseCheckpoints(claimed))
	}
	s.Add(piece[s.added:])
}

// addInLanes hashes the parts with which the piece begins. It changes nothing if c is wrong.
func (s *Summer) addInLanes(parts []byte, c checkpoints) {
	if !s.step.from.Known() {
		clear(c[ofBlob][:])
	}
	own, blob, ok := c.follow(sha256x2.StateOf(s.own), s.step.from, parts)
	if !ok {
		return
	}
	*s.noted = c
	s.added = int64(len(parts))
	s.own = sha256x2.Resume(own, s.added)
	if s.step.from.Known() {
		s.step.to, s.step.n = blob, s.added
	}
}

// Add hashes the next bytes. If a call before the last ends inside a block of 64 bytes, there is no
// Step.
func (s *Summer) Add(data []byte) {
	for len(data) > 0 && s.added < lanes*s.part {
		i, at := s.added/s.part, s.added%s.part
		if at == 0 {
			s.noted[ofPiece][i] = sha256x2.StateOf(s.own)
			s.noted[ofBlob][i] = s.step.to
		}
		n := min(int64(len(data)), s.part-at)
		s.addSerially(data[:n])
		data = data[n:]
	}
	if len(data) > 0 {
		s.addSerially(data)
	}
}

func (s *Summer) addSerially(data []byte) {
	s.added += int64(len(data))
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
func (s *Summer) Sum() (Hash, Step) {
	step := s.step
	step.noted = s.noted
	return Hash(s.own.Sum(nil)), step
}

// SumPiece returns the hash and the Step of a whole piece that begins at the State from.
func SumPiece(data []byte, from State) (Hash, Step) {
	s := NewSummer(int64(len(data)), from)
	s.Add(data)
	return s.Sum()
}

// StepsAreCheap reports whether a Summer computes a Step in the same pass as the hash.
func StepsAreCheap() bool { return sha256x2.OnePass() }
