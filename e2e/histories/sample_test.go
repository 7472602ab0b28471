package histories

import (
	"flag"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// TestSampleOfHistories plays a few histories that TestHistories does not play by default.
func TestSampleOfHistories(t *testing.T) {
	setFlag(t, "rapid.seed", "724311")
	setFlag(t, "rapid.checks", "50")
	TestHistories(t)
}

// setFlag sets a flag until the test ends. rapid takes its settings only from flags.
func setFlag(t *testing.T, name, value string) {
	before := flag.Lookup(name).Value.String()
	harness.Must(t, flag.Set(name, value))
	t.Cleanup(func() { harness.Must(t, flag.Set(name, before)) })
}
