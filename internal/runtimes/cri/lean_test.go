package cri

import (
	"os/exec"
	"strings"
	"testing"
)

func TestLeanBuildNeedsNoGRPC(t *testing.T) {
	const program = "github.com/meshd-project/meshd/cmd/meshd"
	out, err := exec.CommandContext(t.Context(), "go", "list", "-tags", "lean", "-deps", program).Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for pkg := range strings.FieldsSeq(string(out)) {
		if pkg == "google.golang.org/grpc" || strings.HasPrefix(pkg, "k8s.io/") {
			t.Errorf("the lean build imports %s", pkg)
		}
	}
}
