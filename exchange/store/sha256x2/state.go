package sha256x2

import (
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"hash"
)

// State is the inner state of SHA-256 after whole blocks. The zero State means that it is not known.
type State [sha256.Size]byte

// Known reports whether s is set.
func (s State) Known() bool { return s != State{} }

// crypto/sha256 marshals a hash as: magic | state [32] | unfinished block [64] | length u64. The hash
// package promises that later versions of Go read this form.
const (
	marshalMagic = "sha\x03"
	marshalSize  = len(marshalMagic) + sha256.Size + sha256.BlockSize + 8
)

// StateOf returns the state of h. It is not known unless h is a SHA-256 at the end of a block.
func StateOf(h hash.Hash) State {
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

// Resume returns a SHA-256 that has state s after n bytes. n is a multiple of the block size.
func Resume(s State, n int64) hash.Hash {
	b := make([]byte, marshalSize)
	copy(b[copy(b, marshalMagic):], s[:])
	binary.BigEndian.PutUint64(b[marshalSize-8:], uint64(n))
	h := sha256.New()
	if err := h.(encoding.BinaryUnmarshaler).UnmarshalBinary(b); err != nil {
		panic("sha256x2: crypto/sha256 refuses its own format: " + err.Error())
	}
	return h
}
