package whole

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestCommandComparesAndChecksGoals(t *testing.T) {
	if testing.Short() {
		t.Skip("runs whole nodes")
	}
	dir := t.TempDir()
	file, csv := filepath.Join(dir, "x.yaml"), filepath.Join(dir, "hosts.csv")
	const text = `
name: x
zones: [{name: a, hosts: 2}]
layers: [{size: 100kB}]
goals: {origin_copies: 1}
sweep: [{field: goals.origin_copies, values: [1, 0.5]}]
`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err := Command(t, []string{file, "--lowered", "--csv", csv, "--plot", dir}, &out, io.Discard)
	if err == nil || err.Error() != "1 goals missed" {
		t.Errorf("error = %v", err)
	}
	for _, want := range []string{`=1 +whole nodes +2 +2 +0 +1.000`, `=1 +policy alone +2 +2 +0 +1.000`, `missed: .*=0.5 origin_copies: 1.000 > 0.500`} {
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
	for _, name := range []string{csv, filepath.Join(dir, "x", "completion.svg")} {
		if _, err := os.Stat(name); err != nil {
			t.Error(err)
		}
	}
}
