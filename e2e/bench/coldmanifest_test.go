//go:build linux

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/crowd"
	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
)

// BenchmarkColdManifest measures how long a client waits for a manifest that no node has, among 300 light
// members. MESHD_BENCH_PROGRAM is the reference, if it is set. It has to speak the same protocol.
func BenchmarkColdManifest(b *testing.B) {
	const members, pullsPerRound = 300, 5
	specs := []harness.NodeSpec{harness.NodeIn("a"), harness.NodeIn("a")}
	other := os.Getenv("MESHD_BENCH_PROGRAM")
	specs[1].Binary = other
	m := harness.PrepareMesh(b, "--scrub-rate", "0")
	m.Start(b, specs...)
	light := crowd.Start(b, crowd.Config{
		Members: members, Zones: []string{"a"}, IP: m.Net.Host(100), MeshKey: filepath.Join(m.Dir, "mesh.key"),
	})
	for _, n := range m.Nodes {
		harness.Must(b, light.Join(b.Context(), n.Peer(b), 32))
	}
	took := make([][]float64, len(m.Nodes))
	var images int64
	for b.Loop() {
		for range pullsPerRound {
			for i, n := range m.Nodes {
				images++
				img := m.Registry.PushImage(b, fmt.Sprint("library/app", images), images, 1000)
				began := time.Now()
				_, err := harness.LibraryImage(n.Mirror(), img, nil)
				harness.Must(b, err)
				took[i] = append(took[i], float64(time.Since(began).Milliseconds()))
			}
		}
	}
	b.Logf("%.0f ms", took)
	row := table.Row{What: fmt.Sprintf("cold manifest among %d members", members), Unit: "ms", Ours: median(took[0])}
	if other != "" {
		row.Reference, row.ReferenceName = median(took[1]), filepath.Base(other)
	}
	table.Add(row)
}
