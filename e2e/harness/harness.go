package harness

import (
	"os/exec"
	"sync"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
)

// Concurrently runs the functions at the same time and waits for all of them. The test fails with
// every error that they return.
func Concurrently(t testing.TB, fs ...func() error) {
	t.Helper()
	var wg sync.WaitGroup
	errs := make([]error, len(fs))
	for i, f := range fs {
		wg.Go(func() { errs[i] = f() })
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			t.Error(err)
		}
	}
}

// Must fails the test and ends it at once if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// NeedPrograms skips or fails the test (see SkipOrFail) if one of the programs is not installed.
func NeedPrograms(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			SkipOrFail(t, name+" is not installed (make test-all installs it as root)")
		}
	}
}

// SkipOrFail is testkit.SkipOrFail.
func SkipOrFail(t testing.TB, why string) {
	t.Helper()
	testkit.SkipOrFail(t, why)
}

// SkipIfShort skips the test if -short is set. Tests that take long call it.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes long: not run in short mode")
	}
}

// MiB is the number of bytes in a mebibyte.
const MiB = 1 << 20
