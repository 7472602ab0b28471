//go:build kube

package kube

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	binDir     = "../../bin/kube"        // what buildPrograms builds
	clusterDir = binDir + "/cluster/bin" // what .ci/install takes from conda-forge
)

// program returns the absolute path of a program that buildPrograms has built, or of one of the cluster. Without
// micromamba these may come from anywhere on PATH.
func program(t testing.TB, name string) string {
	t.Helper()
	for _, dir := range []string{binDir, clusterDir} {
		path, err := filepath.Abs(filepath.Join(dir, name))
		harness.Must(t, err)
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	path, err := exec.LookPath(name)
	if err != nil {
		harness.SkipOrFail(t, name+" is not installed (`make kube` installs it if there is micromamba)")
	}
	return path
}

// buildPrograms builds meshd, its image, and containerd 2, which no package has.
func buildPrograms(t testing.TB) {
	t.Helper()
	harness.Must(t, os.MkdirAll(binDir, 0o755))
	out, err := filepath.Abs(binDir)
	harness.Must(t, err)
	for _, b := range []struct{ module, pkg string }{
		{"../../deploy/tools", "./image"},
		{"../tools", "github.com/containerd/containerd/v2/cmd/containerd"},
		{"../tools", "github.com/containerd/containerd/v2/cmd/containerd-shim-runc-v2"},
		{"../..", "./cmd/meshd"},
		{"../..", "./e2e/kube/pause"},
	} {
		t.Logf("building %s in %s", b.pkg, b.module)
		build := exec.Command("go", "build", "-C", b.module, "-tags", "kube,no_btrfs,no_devmapper,no_zfs", "-trimpath", "-ldflags", "-s -w", "-o", out+"/", b.pkg)
		build.Env = append(os.Environ(), "CGO_ENABLED=0") // the containers have no C library
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("go build %s: %v\n%s", b.pkg, err, out)
		}
	}
}
