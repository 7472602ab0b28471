package store

import (
	"os"
	"path/filepath"
	"testing"
)

// On ZFS, fallocate succeeds and leaves a sparse file, as Truncate does here.
func TestSparseFileDoesNotCountAsReserved(t *testing.T) {
	const size = 1 << 20
	f, err := os.Create(filepath.Join(t.TempDir(), "blob"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil || (osFile{f}).hasBlocks(size) {
		t.Errorf("a sparse file has blocks: %v", err)
	}
	if _, err := f.Write(sample(1, size)); err != nil || f.Sync() != nil || !(osFile{f}).hasBlocks(size) {
		t.Errorf("a written file has no blocks: %v", err)
	}
}
