package unpack

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAdvice(t *testing.T) {
	for programs, want := range map[string]bool{
		"":                         false,
		"podman":                   false,
		"dockerd":                  true,
		"containerd":               true,
		"dockerd unpigz":           false,
		"containerd igzip":         false,
		"dockerd containerd igzip": true, // docker does not use it
	} {
		root := t.TempDir()
		dir := filepath.Join(root, "usr/bin")
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		for p := range strings.FieldsSeq(programs) {
			if err := os.WriteFile(filepath.Join(dir, p), nil, 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if got := Advice(root); (got != "") != want {
			t.Errorf("%q: %q", programs, got)
		}
	}
}
