package unpack

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestAdviceFitsTheVersionOfContainerd(t *testing.T) {
	const recent = "version = 3\n[plugins.'io.containerd.transfer.v1.local']\nmax_concurrent_unpacks = "
	for _, row := range []struct {
		name, program, dump string
		want                []string
	}{
		{"no answer", "unpigz", "", nil},
		{"1.6", "unpigz", "version = 2", nil},
		{"2.1", "unpigz", "version = 3", []string{igzipAdvice}},
		{"2.2", "igzip", recent + "1", []string{parallelAdvice}},
		{"all done", "igzip", recent + "4", nil},
	} {
		root := t.TempDir()
		if err := os.MkdirAll(filepath.Join(root, "usr/bin", row.program), 0o700); err != nil {
			t.Fatal(err)
		}
		if got := adviceWith(root, []byte(row.dump)); !slices.Equal(got, row.want) {
			t.Errorf("%s: got %q", row.name, got)
		}
	}
}
