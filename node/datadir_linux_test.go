package node

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/node/config"
)

// Who may not write to the data directory is told what to do, at a start as by `meshd run --check`.
func TestDataDirOfAnotherUser(t *testing.T) {
	testkit.NeedRoot(t, "only root can become another user")
	parent, err := os.MkdirTemp("/var/tmp", "meshd-test-") // in which all users may look
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(parent)
	chmod(t, parent, 0o755)
	owned := filepath.Join(parent, "owned")
	if err := os.Mkdir(owned, 0o755); err != nil {
		t.Fatal(err)
	}
	errs := make(chan error)
	go func() {
		runtime.LockOSThread() // for good, so that the thread ends with the goroutine
		const nobody = 65534
		if _, _, err := unix.RawSyscall(unix.SYS_SETRESUID, nobody, nobody, nobody); err != 0 {
			t.Error(err)
		}
		for _, dir := range []string{owned, filepath.Join(parent, "new")} {
			c := config.Default()
			c.DataDir = dir
			_, err := openIdentity(&c, time.Now())
			errs <- err
		}
		close(errs)
	}()
	for _, want := range []string{"chown nobody " + owned, "sudo install -d -o 65534 " + parent + "/new"} {
		if err := <-errs; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
