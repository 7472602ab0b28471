//go:build !linux

package harness

import "testing"

// SmallDisk skips or fails the test (see SkipOrFail).
func SmallDisk(t testing.TB, _, _ string) {
	t.Helper()
	SkipOrFail(t, "a small disk needs Linux")
}

// Offline skips or fails the test (see SkipOrFail).
func Offline(t *testing.T) bool {
	t.Helper()
	SkipOrFail(t, "namespaces need Linux")
	return false
}
