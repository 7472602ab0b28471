//go:build !purego

package store

import (
	"crypto/fips140"
	"os"
	"slices"
	"strings"

	"github.com/klauspost/cpuid/v2"
)

// useSHA is whether hashTwice may use the processor's SHA instructions. It obeys the settings of
// GODEBUG that keep crypto/sha256 from using them, and leaves hashing to that package in FIPS mode.
var useSHA = cpuid.CPU.Supports(cpuid.SHA, cpuid.SSSE3, cpuid.SSE4) && !fips140.Enabled() &&
	!slices.ContainsFunc(strings.Split(os.Getenv("GODEBUG"), ","), func(setting string) bool {
		return setting == "cpu.sha=off" || setting == "cpu.all=off"
	})

// StepsAreCheap reports whether SumPiece computes a Step in the same pass as the hash.
func StepsAreCheap() bool { return useSHA }

// maxUninterrupted is how many bytes go to blocksTwice at a time, because the runtime cannot
// interrupt assembly code.
const maxUninterrupted = 64 << 10

// hashTwice advances two states of SHA-256 over the same whole blocks. Each round of SHA-256 waits
// for the one before it, so the rounds of a second state fit into the pauses.
func hashTwice(a, b State, blocks []byte) (State, State) {
	if !useSHA {
		return hashInTurn(a, b, blocks)
	}
	for part := range slices.Chunk(blocks, maxUninterrupted) {
		blocksTwice(&a, &b, part)
	}
	return a, b
}

//go:noescape
func blocksTwice(a, b *State, blocks []byte)
