package store

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// watched returns a new file of size bytes, open for writing, and a Watch of it.
func watched(t *testing.T, name string, size int) (*os.File, *Watch) {
	t.Helper()
	writer, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = writer.Close() })
	reader, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reader.Close() })
	if _, err := writer.Write(make([]byte, size)); err != nil {
		t.Fatal(err)
	}
	return writer, NewWatch(reader)
}

func TestChangedFileIsNotIntact(t *testing.T) {
	f, w := watched(t, filepath.Join(t.TempDir(), "blob"), 1)
	if err := os.Chtimes(f.Name(), time.Time{}, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if w.Intact() {
		t.Error("the file counts as intact")
	}
}

// On a disk that has less room than its file system believes, a file is never intact again once
// the kernel has failed to write it.
func TestFileOnFailingDiskIsNotIntact(t *testing.T) {
	under, dir := t.TempDir(), t.TempDir()
	image := filepath.Join(under, "disk")
	for _, step := range []struct{ do, undo []string }{
		{[]string{"mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", under}, []string{"umount", "-l", under}},
		{[]string{"mkfs.ext4", "-q", "-O", "^has_journal", "-N", "16", image, "64m"}, nil},
		{[]string{"mount", "-o", "loop", image, dir}, []string{"umount", "-l", dir}},
	} {
		if out, err := exec.Command(step.do[0], step.do[1:]...).CombinedOutput(); err != nil {
			t.Skipf("needs root and loop devices: %s: %v: %s", step.do[0], err, out)
		}
		if step.undo != nil {
			t.Cleanup(func() { _ = exec.Command(step.undo[0], step.undo[1:]...).Run() })
		}
	}
	if _, w := watched(t, filepath.Join(dir, "fits"), 1); !w.Intact() {
		t.Error("a file that fits is not intact")
	}
	f, w := watched(t, filepath.Join(dir, "too large"), 8<<20)
	err := f.Sync()
	if first, second := w.Intact(), w.Intact(); err == nil || first || second {
		t.Errorf("the sync: %v; intact afterwards: %v, then %v", err, first, second)
	}
}
