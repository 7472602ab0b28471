package chaos

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// chaosTime returns how long a run lasts: MESHD_CHAOS_TIME, or short if that is not set.
func chaosTime(t *testing.T, short time.Duration) time.Duration {
	t.Helper()
	s := os.Getenv("MESHD_CHAOS_TIME")
	if s == "" {
		return short
	}
	length, err := time.ParseDuration(s)
	harness.Must(t, err)
	return length
}

// chaosSeed returns the seed of a run: MESHD_CHAOS_SEED, or a random one if that is not set.
func chaosSeed(t *testing.T) uint64 {
	t.Helper()
	s := os.Getenv("MESHD_CHAOS_SEED")
	if s == "" {
		return rand.Uint64() >> 32
	}
	seed, err := strconv.ParseUint(s, 10, 64)
	harness.Must(t, err)
	return seed
}
