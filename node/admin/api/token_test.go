package api

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/internal/fileperm/permtest"
)

func TestLoadToken(t *testing.T) {
	dir := permtest.SharedDir(t)
	file := func(name, text string, mode fs.FileMode) string {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	own := filepath.Join(dir, "admin.token")
	made, err := LoadToken("", own)
	if again, _ := LoadToken("", own); err != nil || len(made) < minToken || again != made {
		t.Errorf("own token: %q, then %q, %v", made, again, err)
	}
	for _, row := range []struct{ name, path, err string }{
		{"given", file("given", "abcdefghijklmnop\n", 0o600), ""},
		{"readable by the group", file("group", "abcdefghijklmnop\n", 0o440), ""},
		{"missing", filepath.Join(dir, "none"), "no such file"},
		{"readable by all", file("open", "abcdefghijklmnop\n", 0o644), "open to others"},
		{"writable by the group", file("groupwrite", "abcdefghijklmnop\n", 0o660), "open to others"},
		{"short", file("short", "abc\n", 0o600), "16 or more"},
		{"empty", file("empty", "", 0o600), "16 or more"},
		{"two lines", file("two", "abcdefghijklmnop\nabcdefghijklmnop\n", 0o600), "one line"},
		{"a directory", dir, "not a file"},
	} {
		_, err := LoadToken(row.path, own)
		if row.err == "" && err != nil || row.err != "" && (err == nil || !strings.Contains(err.Error(), row.err) || strings.Contains(err.Error(), "abc")) {
			t.Errorf("%s: %v", row.name, err)
		}
	}
}
