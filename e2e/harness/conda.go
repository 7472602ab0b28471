package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// installing is held while .ci/install runs, so that two tests do not install the same client.
var installing sync.Mutex

// Conda returns the directory of a client from conda-forge, by its name in .ci/install. It
// installs the client if `make test` has not. Without micromamba, the test is skipped.
func Conda(t testing.TB, name string) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join(moduleDir, "bin", "conda", name))
	Must(t, err)
	installing.Lock()
	defer installing.Unlock()
	_, missing := os.Stat(filepath.Join(dir, "installed"))
	if _, err := exec.LookPath("micromamba"); err != nil && missing != nil {
		t.Skipf("SKIPPED, NOT TESTED: %s is not installed (`make test` installs it if there is micromamba)", name)
	}
	if _, err := RunWithin(10*time.Minute, nil, filepath.Join(moduleDir, ".ci", "install"), "conda", name); err != nil {
		SkipOrFail(t, err.Error())
	}
	return dir
}
