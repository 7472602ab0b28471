package fileperm

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshd-project/meshd/internal/fileperm/permtest"
)

func TestShieldedByAParentDirectory(t *testing.T) {
	dir := permtest.SharedDir(t)
	private := filepath.Join(dir, "private")
	deep := filepath.Join(private, "a", "b")
	if err := os.MkdirAll(deep, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(private, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{filepath.Join(dir, "open"), filepath.Join(deep, "secret")} {
		if err := os.WriteFile(path, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(filepath.Join(dir, "open"), filepath.Join(deep, "link")); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{
		filepath.Join(dir, "open"): false, filepath.Join(deep, "secret"): true, filepath.Join(deep, "link"): false,
		filepath.Join(deep, "missing"): false,
	} {
		if got := Shielded(path); got != want {
			t.Errorf("Shielded(%s) = %v", path, got)
		}
	}
}

// A pipe is refused. Reading from one would block until somebody writes to it, and the node
// would not react to signals meanwhile.
func TestPipesAreRefused(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		_, err := ReadText(pipe, 100)
		done <- err
	}()
	select {
	case err := <-done:
		if err == nil || !strings.Contains(err.Error(), pipe+" is not a file") {
			t.Errorf("got %v", err)
		}
	case <-time.After(20 * time.Second):
		t.Fatal("ReadText blocks on a pipe")
	}
}

func TestReadCredentials(t *testing.T) {
	dir := permtest.SharedDir(t)
	const foreign = 54321 // a group that this process is not in
	for _, row := range []struct {
		mode  os.FileMode
		group int
		ok    bool
	}{
		{0o600, foreign, true},
		{0o400, foreign, true},
		{0o640, foreign, false},
		{0o640, 0, true},
		{0o440, 0, true},
		{0o660, 0, false},
		{0o644, 0, false},
		{0o604, 0, false},
		{0o640, os.Getegid(), true},
	} {
		path := filepath.Join(dir, "secret")
		if err := os.WriteFile(path, []byte("me:secret"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chown(path, -1, row.group); err != nil {
			t.Logf("group %d not tested: %v", row.group, err) // only root may give files away
			continue
		}
		if err := os.Chmod(path, row.mode); err != nil {
			t.Fatal(err)
		}
		text, err := ReadCredentials(path, 100)
		if (err == nil) != row.ok || row.ok && string(text) != "me:secret" || !row.ok && !strings.Contains(err.Error(), "want 0600") {
			t.Errorf("mode %#o, group %d: %q, %v", row.mode, row.group, text, err)
		}
	}
}
