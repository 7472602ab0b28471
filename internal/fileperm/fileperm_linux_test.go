package fileperm

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/internal/fileperm/permtest"
)

// A file that root copied to the host, for example, cannot be read by the node's user, nor can those
// in a data directory in which meshd once ran as root.
func TestFileOfAnotherUser(t *testing.T) {
	testkit.NeedRoot(t, "only root can act as another user")
	const owner, service, reader = 12345, 543, 12346
	shared := permtest.SharedDir(t)
	file, dir := filepath.Join(shared, "key"), filepath.Join(shared, "data")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{file, filepath.Join(dir, "key")} {
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, row := range []struct {
		path, owned string
		owner       int
		remedy      string
	}{
		{file, file, owner, "another user than root (chown root " + file + ")"},
		{filepath.Join(dir, "key"), dir, owner, "another user than root (chown -R root " + dir + ")"},
		{file, file, service, file + " belongs to the service user 543; run meshd as that user (sudo -u 543)"},
	} {
		if err := os.Chown(row.owned, row.owner, row.owner); err != nil {
			t.Fatal(err)
		}
		result := make(chan error)
		go func() {
			runtime.LockOSThread() // for good: the thread ends with this goroutine
			err := syscall.Setfsuid(reader)
			if err == nil {
				_, err = ReadSecret(row.path)
			}
			result <- err
		}()
		if err := <-result; err == nil || !strings.Contains(err.Error(), row.remedy) {
			t.Errorf("%s: %v", row.path, err)
		}
	}
}
