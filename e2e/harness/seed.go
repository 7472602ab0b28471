package harness

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Seed returns the seed of a random test. It is 1 unless MESHD_CHAOS_SEED is set, so CI always
// runs the same cases. That variable is a number, or "new" for a random seed.
func Seed(t testing.TB) uint64 {
	t.Helper()
	switch s := os.Getenv("MESHD_CHAOS_SEED"); s {
	case "":
		return 1
	case "new":
		return rand.Uint64() >> 32
	default:
		seed, err := strconv.ParseUint(s, 10, 64)
		Must(t, err)
		return seed
	}
}
