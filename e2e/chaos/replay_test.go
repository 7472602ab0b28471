//go:build linux

package chaos

import (
	"os"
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
