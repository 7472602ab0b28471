package crashes

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// crash starts with the file at path, and panics in the work.
func crash(path, name string) {
	defer func() { _ = recover() }()
	_ = Open(path).Run(name, func() error { panic("crash") })
}

func succeed() error { return nil }

func TestOnlyCrashesInARowCount(t *testing.T) {
	path := filepath.Join(t.TempDir(), "running")
	for range 2 {
		for range Limit - 1 {
			crash(path, "job")
		}
		if err := Open(path).Run("job", succeed); err != nil {
			t.Fatal(err)
		}
	}
	for range Limit {
		crash(path, "job")
	}
	if err := Open(path).Run("other", succeed); err != nil {
		t.Errorf("other work: %v", err)
	}
	if err := Open(path).Run("job", succeed); !errors.Is(err, ErrTooMany) {
		t.Errorf("after %d crashes: %v", Limit, err)
	}
	Open(path).Forget("job")
	if _, err := os.Stat(path); err == nil {
		t.Error("the file stays without any count")
	}
}

func TestDamagedFileCostsNoWork(t *testing.T) {
	for _, content := range []string{"", "null", `{"job": 3, "`} {
		path := filepath.Join(t.TempDir(), "running")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Open(path).Run("job", succeed); err != nil {
			t.Errorf("%q: %v", content, err)
		}
	}
}
