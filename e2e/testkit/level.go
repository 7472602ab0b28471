package testkit

import (
	"flag"
	"os"
	"runtime"
	"strings"
	"testing"
)

// Named reports whether the flag -run says which tests to run. Without that flag, `go test` runs
// only the first level of tests, as `make test` does.
func Named() bool { return flag.Lookup("test.run").Value.String() != "" }

// Long leaves a unit test to `make test-all`. The test runs only if -run names it, and never with
// -short. The test function itself has to call Long, because .ci/long finds it by that call.
func Long(t *testing.T) {
	t.Helper()
	skipUnlessNamed(t)
	if testing.Short() {
		t.Skip("takes long: not run in short mode")
	}
}

// NeedRoot is like Long, for a test that only root can run. For other users, it skips or fails the
// test (see SkipOrFail). why says what the test needs root for.
func NeedRoot(t *testing.T, why string) {
	t.Helper()
	skipUnlessNamed(t)
	if os.Geteuid() != 0 {
		SkipOrFail(t, why)
	}
}

// skipUnlessNamed fails a test that .ci/long would not find, because nothing would ever run it.
func skipUnlessNamed(t *testing.T) {
	t.Helper()
	caller, _, _, _ := runtime.Caller(2)
	if !strings.HasSuffix(runtime.FuncForPC(caller).Name(), "."+t.Name()) {
		t.Fatal("call Long or NeedRoot in the test function itself, not in a helper or a subtest")
	}
	if !Named() {
		t.Skipf("left to `make test-all`; -run %s runs it now", t.Name())
	}
}

// SkipOrFail ends a test that cannot run here and says why. The test is skipped, or failed if
// MESHD_REQUIRE_ALL is set.
func SkipOrFail(t testing.TB, why string) {
	t.Helper()
	if os.Getenv("MESHD_REQUIRE_ALL") != "" {
		t.Fatalf("MESHD_REQUIRE_ALL is set, and %s", why)
	}
	t.Skipf("SKIPPED, NOT TESTED: %s", why)
}
