//go:build !purego

package sha256x2

import (
	"crypto/sha256"
	"encoding/binary"
)

// twoStates has the words a to h of two states of SHA-256, a row for each. A row has the word of the
// first state twice, then that of the second state twice. A shift of 64 bits then rotates a word,
// for which AVX2 has no instruction.
type twoStates [8][4]uint32

// batch is the eight blocks whose message schedules are computed at a time.
type batch = [8 * sha256.BlockSize]byte

// schedules has the message schedules of a batch: a row for each round, a column for each block.
type schedules [64][8]uint32

// withAVX2 is Advance with AVX2. Both states share the message schedule, and each instruction of a
// round works on both.
func withAVX2(a, b State, blocks []byte) (State, State) {
	var s twoStates
	for i := range s {
		x, y := binary.BigEndian.Uint32(a[4*i:]), binary.BigEndian.Uint32(b[4*i:])
		s[i] = [4]uint32{x, x, y, y}
	}
	var w schedules
	for ; len(blocks) >= len(batch{}); blocks = blocks[len(batch{}):] {
		schedule(&w, (*batch)(blocks))
		rounds(&s, &w)
	}
	for i := range s {
		binary.BigEndian.PutUint32(a[4*i:], s[i][0])
		binary.BigEndian.PutUint32(b[4*i:], s[i][2])
	}
	if len(blocks) > 0 {
		return inTurn(a, b, blocks)
	}
	return a, b
}

// schedule fills w from blocks, and adds the constant of its round to each row.
//
//go:noescape
func schedule(w *schedules, blocks *batch)

// rounds advances both states over the blocks of w.
//
//go:noescape
func rounds(s *twoStates, w *schedules)
