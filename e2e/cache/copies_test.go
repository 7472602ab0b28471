package cache

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// A host pulls from a registry that the seed does not read, so the seed copies those images.
func TestCopiesLeaveAPreheatedImageAlone(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t)
	m.FlagsOf = func(n *harness.Node) []string {
		if filepath.Base(n.Dir) == "node-1" {
			return []string{"--cache-size", "8MiB"}
		}
		return []string{"--registry", harness.GuardedHost + "=" + m.Registry.URL()}
	}
	m.Start(t, harness.SeedIn("east"), harness.NodeIn("east"))
	seed, host := m.Nodes[0], m.Nodes[1]
	preheated := m.Registry.PushImage(t, "library/base", 95, 5*harness.MiB)
	_, err := seed.Run(t, "preheat", "base", "--wait")
	harness.Must(t, err)
	for i := range 3 {
		img := m.Registry.PushImage(t, fmt.Sprint("team/ci", i), int64(96+i), 2*harness.MiB)
		harness.Must(t, harness.CranePull(t, host.Mirror(), harness.WithGuardedHost(img)))
		seed.WaitUntilHas(t, img)
	}
	if missing := seed.MissingBlobs(t, preheated); len(missing) > 0 {
		t.Errorf("copies have evicted %v", missing)
	}
}
