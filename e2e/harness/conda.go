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
// installs the client if `make e2e` has not. That needs micromamba (see SkipOrFail).
func Conda(t testing.TB, name string) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join(moduleDir, "bin", "conda", name))
	Must(t, err)
	installing.Lock()
	defer installing.Unlock()
	_, missing := os.Stat(filepath.Join(dir, "installed"))
	if _, err := exec.LookPath("micromamba"); err != nil && missing != nil {
		SkipOrFail(t, name+" is not installed (`make test-all` installs it if there is micromamba)")
	}
	if _, err := RunWithin(10*time.Minute, nil, filepath.Join(moduleDir, ".ci", "install"), "conda", name); err != nil {
		SkipOrFail(t, err.Error())
	}
	return dir
}
