package node

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/meshd-project/meshd"

// floors has the top-level folders, from the top down. A package may import those in its own
// folder, and those on lower floors.
var floors = [][]string{
	{"e2e"},
	{"cmd"},
	{"netsim"},
	{"node"},
	{"seed"},
	{"mirror"},
	{"exchange", "dht"},
	{"internal"},
}

func folderOf(pkg string) string {
	folder, _, _ := strings.Cut(pkg, "/")
	return folder
}

// floorOf returns the index of a package in floors, or -1.
func floorOf(pkg string) int {
	return slices.IndexFunc(floors, func(floor []string) bool { return slices.Contains(floor, folderOf(pkg)) })
}

func TestImportsRunDownwards(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-f", `{{.ImportPath}}{{range .Imports}} {{.}}{{end}}`, module+"/...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(line)
		pkg := strings.TrimPrefix(fields[0], module+"/")
		if floorOf(pkg) < 0 {
			t.Errorf("%s is on no floor", pkg)
			continue
		}
		for _, path := range fields[1:] {
			imported, ours := strings.CutPrefix(path, module+"/")
			isAllowed := folderOf(imported) == folderOf(pkg) || floorOf(imported) > floorOf(pkg)
			if ours && !isAllowed {
				t.Errorf("%s must not import %s", pkg, imported)
			}
			if path == "github.com/ipfs/go-cid" && pkg != "dht" {
				t.Errorf("%s must not import go-cid: use digests", pkg)
			}
		}
	}
}
