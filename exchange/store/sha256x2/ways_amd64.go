//go:build !purego

package sha256x2

import (
	"crypto/fips140"
	"os"
	"slices"
	"strings"

	"github.com/klauspost/cpuid/v2"
)

var hasSHA = allowed("sha") && cpuid.CPU.Supports(cpuid.SHA, cpuid.SSSE3, cpuid.SSE4)

// assembly lists the ways in assembly, the fastest first.
var assembly = []way{
	{"SHA", hasSHA, withSHA},
	{"AVX2", allowed("avx2") && cpuid.CPU.Supports(cpuid.AVX, cpuid.AVX2), withAVX2},
}

// allowed reports whether the assembly may use a feature of the processor. It obeys the settings of
// GODEBUG that keep crypto/sha256 from using that feature. In FIPS mode it allows none, which
// leaves all hashing to crypto/sha256.
func allowed(feature string) bool {
	settings := strings.Split(os.Getenv("GODEBUG"), ",")
	return !fips140.Enabled() && !slices.Contains(settings, "cpu."+feature+"=off") && !slices.Contains(settings, "cpu.all=off")
}

// maxUninterrupted is how many bytes go to twiceWithSHA at a time, because the runtime cannot
// interrupt assembly code.
const maxUninterrupted = 64 << 10

// withSHA is Advance with SHA instructions.
func withSHA(a, b State, blocks []byte) (State, State) {
	for part := range slices.Chunk(blocks, maxUninterrupted) {
		twiceWithSHA(&a, &b, part)
	}
	return a, b
}

// twiceWithSHA advances both states. Each round of SHA-256 waits for the one before it, so the rounds
// of a second state fit into the pauses.
//
//go:noescape
func twiceWithSHA(a, b *State, blocks []byte)
