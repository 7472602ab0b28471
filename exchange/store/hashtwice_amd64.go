//go:build !purego

package store

import (
	"crypto/fips140"
	"os"
	"slices"
	"strings"

	"github.com/klauspost/cpuid/v2"
)

// Which instructions hashTwice may use.
var (
	useSHA  = allowed("sha") && cpuid.CPU.Supports(cpuid.SHA, cpuid.SSSE3, cpuid.SSE4)
	useAVX2 = allowed("avx2") && cpuid.CPU.Supports(cpuid.AVX, cpuid.AVX2)
)

// allowed obeys the settings of GODEBUG that keep crypto/sha256 from using a feature of the
// processor, and leaves hashing to that package in FIPS mode.
func allowed(feature string) bool {
	settings := strings.Split(os.Getenv("GODEBUG"), ",")
	return !fips140.Enabled() && !slices.Contains(settings, "cpu."+feature+"=off") && !slices.Contains(settings, "cpu.all=off")
}

// StepsAreCheap reports whether a Summer computes a Step in the same pass as the hash.
func StepsAreCheap() bool { return useSHA || useAVX2 }

// maxUninterrupted is how many bytes go to twiceWithSHA at a time, because the runtime cannot
// interrupt assembly code.
const maxUninterrupted = 64 << 10

// hashTwice advances two states of SHA-256 over the same whole blocks.
func hashTwice(a, b State, blocks []byte) (State, State) {
	switch {
	case useSHA:
		for part := range slices.Chunk(blocks, maxUninterrupted) {
			twiceWithSHA(&a, &b, part)
		}
	case useAVX2:
		twiceWithAVX2(&a, &b, blocks)
	default:
		return hashInTurn(a, b, blocks)
	}
	return a, b
}

// twiceWithSHA is hashTwice with SHA instructions. Each round of SHA-256 waits for the one before
// it, so the rounds of a second state fit into the pauses.
//
//go:noescape
func twiceWithSHA(a, b *State, blocks []byte)
