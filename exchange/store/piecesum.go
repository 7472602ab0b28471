package store

import (
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"hash"
)

// State is the inner state of SHA-256 after the bytes of a blob that come before a piece. The zero
// State means that it is not known.
type State [sha256.Size]byte

// Known reports whether s is a state.
func (s State) Known() bool { return s != State{} }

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
	if own := stateOf(s.own); own.Known() && s.step.from.Known() {
		n := len(data) - len(data)%sha256.BlockSize
		own, s.step.to = hashTwice(own, s.step.to, data[:n])
		s.step.n += int64(n)
		s.own, data = resumeHash(own, s.step.n), data[n:]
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

// hashInTurn is hashTwice for any processor: it hashes the blocks once for each state.
func hashInTurn(a, b State, blocks []byte) (State, State) {
	ha, hb := resumeHash(a, 0), resumeHash(b, 0)
	_, _ = ha.Write(blocks)
	_, _ = hb.Write(blocks)
	return stateOf(ha), stateOf(hb)
}

// crypto/sha256 marshals a hash as: magic | state [32] | unfinished block [64] | length u64. The hash
// package promises that later versions of Go read this form.
const (
	marshalMagic = "sha\x03"
	marshalSize  = len(marshalMagic) + sha256.Size + sha256.BlockSize + 8
)

// stateOf returns the state of h. It is not known unless h is a SHA-256 at the end of a block.
func stateOf(h hash.Hash) State {
	m, ok := h.(encoding.BinaryMarshaler)
	if !ok {
		return State{}
	}
	b, err := m.MarshalBinary()
	if err != nil || len(b) != marshalSize || string(b[:len(marshalMagic)]) != marshalMagic ||
		binary.BigEndian.Uint64(b[marshalSize-8:])%sha256.BlockSize != 0 {
		return State{}
	}
	return State(b[len(marshalMagic):])
}

// resumeHash returns a SHA-256 that has state s after n bytes. n is a multiple of the block size.
func resumeHash(s State, n int64) hash.Hash {
	b := make([]byte, marshalSize)
	copy(b[copy(b, marshalMagic):], s[:])
	binary.BigEndian.PutUint64(b[marshalSize-8:], uint64(n))
	h := sha256.New()
	if err := h.(encoding.BinaryUnmarshaler).UnmarshalBinary(b); err != nil {
		panic("store: crypto/sha256 refuses its own format: " + err.Error())
	}
	return h
}
