package swarm_test

import (
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// allowedImports lists what package swarm may import. None of these packages does I/O, locks or
// logs. TestNoClock checks that packages time and math/rand are used without the clock and the
// global source of randomness.
var allowedImports = []string{
	"cmp", "math", "math/bits", "math/rand/v2", "slices", "strings", "time",
	"github.com/opencontainers/go-digest", "github.com/meshd-project/meshd/internal/blobid", "github.com/meshd-project/meshd/internal/meshsize",
}

func TestImports(t *testing.T) {
	for name, src := range sourceFiles(t) {
		f, err := parser.ParseFile(token.NewFileSet(), name, src, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, imp := range f.Imports {
			if path, _ := strconv.Unquote(imp.Path.Value); !slices.Contains(allowedImports, path) {
				t.Errorf("%s imports %s, but the core must be pure", name, path)
			}
		}
	}
}

func TestNoClock(t *testing.T) {
	for name, src := range sourceFiles(t) {
		if name == "doc.go" {
			continue // has example code of the driver
		}
		for _, word := range []string{"time.Now", "time.Since", "time.After", "time.New", "time.Sleep", "rand.Int", "rand.Perm", "rand.Shuffle", "go func", "chan "} {
			if strings.Contains(src, word) {
				t.Errorf("%s has %q, but the core must be pure", name, word)
			}
		}
	}
}

// sourceFiles returns the package's source files by name, without its tests.
func sourceFiles(t *testing.T) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, e := range entries {
		if n := e.Name(); strings.HasSuffix(n, ".go") && !strings.HasSuffix(n, "_test.go") {
			src, err := os.ReadFile(n)
			if err != nil {
				t.Fatal(err)
			}
			out[n] = string(src)
		}
	}
	if len(out) < 5 {
		t.Fatalf("only %d sources found", len(out))
	}
	return out
}
