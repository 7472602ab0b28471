// Package sha256x2 advances two states of SHA-256 over the same bytes. The store needs that because
// each byte counts in the hash of its piece and in the digest of its blob.
//
// On x86-64, assembly does both in one pass. Its result decides whether a blob is right, so the
// package compares it with crypto/sha256 before the first use, and does not use it if they differ.
// Without assembly, crypto/sha256 hashes the bytes once for each state.
//
// If the states inside the bytes are known, AdvanceLanes hashes 16 parts side by side with AVX-512
// (lanes.go). The program in gen writes that assembly, which has to pass the same kind of test.
package sha256x2

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
)

// way is one implementation of Advance.
type way struct {
	name    string
	usable  bool // the processor has the instructions, and GODEBUG allows them
	advance func(a, b State, blocks []byte) (State, State)
}

var plainGo = way{"Go", true, inTurn}

var chosen = sync.OnceValues(func() (way, error) { return choose(assembly) })

// Advance returns the states that follow a and b after blocks, whose length is a multiple of
// sha256.BlockSize.
func Advance(a, b State, blocks []byte) (State, State) {
	w, _ := chosen()
	return w.advance(a, b, blocks)
}

// OnePass reports whether Advance costs little more than one hash.
func OnePass() bool {
	w, _ := chosen()
	return w.name != plainGo.name
}

// Check returns an error if assembly is not used because its results are wrong on this machine.
// Advance and AdvanceLanes are right in either case.
func Check() error {
	_, err := chosen()
	_, lanesErr := chosenLanes()
	return errors.Join(err, lanesErr)
}

// choose returns the first usable way that agrees with crypto/sha256, or else plainGo. The error
// names the ways that did not agree.
func choose(ways []way) (_ way, refused error) {
	for _, w := range ways {
		if !w.usable {
			continue
		}
		err := w.selfTest()
		if err == nil {
			return w, refused
		}
		refused = errors.Join(refused, err)
	}
	return plainGo, refused
}

// selfTest compares the way with crypto/sha256. The lengths reach all loops of the assembly.
func (w way) selfTest() error {
	random := rand.NewChaCha8([32]byte{})
	for _, n := range []int{1, 8, 9, 1027} {
		var a, b State
		blocks := make([]byte, n*sha256.BlockSize)
		for _, fill := range [][]byte{a[:], b[:], blocks} {
			_, _ = random.Read(fill)
		}
		gotA, gotB := w.advance(a, b, blocks)
		if wantA, wantB := inTurn(a, b, blocks); gotA != wantA || gotB != wantB {
			return fmt.Errorf("%s assembly differs from crypto/sha256 after %d bytes", w.name, len(blocks))
		}
	}
	return nil
}

// inTurn is Advance for any processor: it hashes the blocks once for each state.
func inTurn(a, b State, blocks []byte) (State, State) {
	ha, hb := Resume(a, 0), Resume(b, 0)
	_, _ = ha.Write(blocks)
	_, _ = hb.Write(blocks)
	return StateOf(ha), StateOf(hb)
}
