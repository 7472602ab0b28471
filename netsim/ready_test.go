package netsim

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/netsim/spec"
)

func TestFind(t *testing.T) {
	if runs, err := Find("table-20"); err != nil || len(runs) != 2 {
		t.Errorf("%d runs, error %v", len(runs), err)
	}
	if runs, err := Find("scenarios/table-20.yaml"); err != nil || len(runs) != 2 {
		t.Errorf("%d runs, error %v", len(runs), err)
	}
	for _, name := range []string{"table-21", "./table-20", "no/such.yaml", ""} {
		if _, err := Find(name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%q: error = %v", name, err)
		}
	}
	if _, err := Find("/dev/zero"); err == nil {
		t.Error("an endless file was accepted")
	}
}

func TestReadyScenariosAreValid(t *testing.T) {
	files, err := filepath.Glob("scenarios/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatal("no scenarios", err)
	}
	for _, f := range files {
		runs, err := spec.Expand(f)
		if err != nil {
			t.Error(err)
			continue
		}
		if name, _, _ := strings.Cut(runs[0].Name, " "); name+".yaml" != filepath.Base(f) {
			t.Errorf("%s is named %q", f, name)
		}
		if runs[0].About == "" {
			t.Errorf("%s has no about text", f)
		}
	}
}

// The example in the README of the scenarios is valid.
func TestReadmeExample(t *testing.T) {
	text, err := os.ReadFile("scenarios/README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "```yaml\n")
	example, _, ok := strings.Cut(rest, "```")
	if !ok {
		t.Fatal("no example")
	}
	if _, err := spec.Parse("README.md", []byte(example)); err != nil {
		t.Error(err)
	}
}
