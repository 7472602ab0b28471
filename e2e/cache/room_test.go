package cache

import (
	"fmt"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Each layer fits the cache, but not all of them together.
func TestPreheatFailsIfTheImageDoesNotFit(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t, "--cache-size", "8MiB")
	m.Start(t, harness.NodeIn("east"), harness.NodeIn("east"))
	small := m.Registry.PushImage(t, "library/small", 90, 2*harness.MiB)
	m.Registry.PushImage(t, "library/large", 91, 3*harness.MiB, 3*harness.MiB, 3*harness.MiB)
	_, err := m.Nodes[0].Run(t, "preheat", "small", "--scope", "all", "--wait")
	harness.Must(t, err)
	before := m.Registry.Proxy.Counts().BlobBytes

	out, err := m.Nodes[0].Run(t, "preheat", "large", "--scope", "all", "--wait")
	if said := fmt.Sprint(out, err); err == nil || !strings.Contains(said, "2 of 2 nodes failed") || !strings.Contains(said, "no room on the disk") {
		t.Errorf("the preheat says: %s", said)
	}
	if sent := m.Registry.Proxy.Counts().BlobBytes - before; sent != 0 {
		t.Errorf("the registry has sent %d bytes in vain", sent)
	}
	for _, n := range m.Nodes {
		if missing := n.MissingBlobs(t, small); len(missing) > 0 {
			t.Errorf("%s has evicted %v in vain", n.Name, missing)
		}
	}
}
