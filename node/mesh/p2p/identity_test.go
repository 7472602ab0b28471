package p2p

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/internal/fileperm/permtest"
)

const identityFile = "identity.key"

func TestIdentityIsMadeOnce(t *testing.T) {
	path := filepath.Join(permtest.SharedDir(t), identityFile)
	first, err := LoadIdentity(path)
	if err != nil {
		t.Fatal(err)
	}
	again, err := LoadIdentity(path)
	if err != nil || !again.Equals(first) {
		t.Errorf("the second start has another identity: %v", err)
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	other, err := LoadIdentity(filepath.Join(t.TempDir(), identityFile))
	if err != nil || other.Equals(first) {
		t.Errorf("two data dirs have the same identity: %v", err)
	}
}

func TestInvalidIdentityIsRefusedAndKept(t *testing.T) {
	for _, row := range []struct {
		name string
		data string
		mode os.FileMode
		want string // in the error
	}{
		{"open to others", "x", 0o644, "0600"},
		{"empty", "", 0o600, identityFile},
		{"not a key", "hello", 0o600, identityFile},
	} {
		t.Run(row.name, func(t *testing.T) {
			path := filepath.Join(permtest.SharedDir(t), identityFile)
			// Chmod, because the umask applies to WriteFile.
			if err := errors.Join(os.WriteFile(path, []byte(row.data), row.mode), os.Chmod(path, row.mode)); err != nil {
				t.Fatal(err)
			}
			if _, err := LoadIdentity(path); err == nil || !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v, want %q", err, row.want)
			}
			if data, err := os.ReadFile(path); err != nil || string(data) != row.data {
				t.Errorf("the file was changed to %q, %v", data, err)
			}
		})
	}
}
