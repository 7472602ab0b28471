//go:build linux

package lazy

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// tableEnv is an environment variable. If it is set, TestTenHosts runs.
const tableEnv = "MESHD_LAZY_TABLE"

// pythonImage has the directory of a conda environment with Python and huggingface_hub.
func pythonImage(t *testing.T, dir string) files {
	f := files{}
	f.addProgram(t, dir+"/bin/python")
	harness.Must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if info, _ := os.Stat(path); err == nil && info != nil && info.Mode().IsRegular() && (e.Type().IsRegular() || isSoname(path)) {
			f.addFile(t, path)
		}
		return err
	}))
	for _, library := range []string{"libgcc_s.so.1", "librt.so.1"} { // for Python's modules
		found, _ := filepath.Glob("/lib/*/" + library)
		for _, path := range found {
			f.addFile(t, path)
		}
	}
	return f
}

// isSoname reports whether a path is one by which programs load a library.
func isSoname(path string) bool {
	return filepath.Ext(path[:len(path)-len(filepath.Ext(path))]) == ".so"
}

// TestTenHosts measures the table in docs/dev/ranges-and-files.md. Ten hosts start Python one after the other.
func TestTenHosts(t *testing.T) {
	if os.Getenv(tableEnv) == "" {
		t.Skip("a measurement: set " + tableEnv)
	}
	dir, err := filepath.EvalSymlinks(harness.Conda(t, "hf"))
	harness.Must(t, err)
	if !isolated(t) {
		return
	}
	m := harness.NewMesh(t, slices.Repeat([]harness.NodeSpec{harness.NodeIn("one")}, 10)...)
	registry, size := m.Registry.Proxy, pythonImage(t, dir).push(t, m.Registry, "team/python")
	table := fmt.Sprintf("a layer of %.1f MiB\n| host | MiB from the registry | requests | seconds to the first output |\n", float64(size)/harness.MiB)
	measure := func(name, mirror string) {
		t.Run(name, func(t *testing.T) {
			h := startHost(t, mirror, noBackgroundFetch+recipe(t, harness.RegistryHost, mirror), "")
			before, begun := registry.Counts(), time.Now()
			h.run(t, harness.RegistryHost+"/team/python:latest", nil, dir+"/bin/python", "-c", "from huggingface_hub import HfApi; print('ready')").expect(t, "ready")
			took, after := time.Since(begun), registry.Counts()
			table += fmt.Sprintf("| %s | %.1f | %d | %.1f |\n", name, float64(after.BlobBytes-before.BlobBytes)/harness.MiB, after.BlobRequests-before.BlobRequests, took.Seconds())
		})
	}
	measure("direct", registry.Addr)
	direct := registry.Counts().BlobBytes
	for i, n := range m.Nodes {
		measure(fmt.Sprint("host ", i+1), n.Mirror())
	}
	ratio := float64(registry.Counts().BlobBytes-direct) / float64(direct)
	t.Logf("%sten hosts cost the registry %.2f times what one direct host does", table, ratio)
	if ratio > 2.5 {
		t.Error("the goal is at most 2.5 times")
	}
}
