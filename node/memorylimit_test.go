package node

import (
	"runtime/debug"
	"testing"
)

func TestGOMEMLIMITWinsOverTheCgroup(t *testing.T) {
	const given = 1 << 40
	t.Setenv("GOMEMLIMIT", "1TiB")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(given)) // as the runtime does at its start
	LimitHeap()
	if got := debug.SetMemoryLimit(-1); got != given {
		t.Errorf("the limit is %d", got)
	}
}
