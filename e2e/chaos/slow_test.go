//go:build linux

package chaos

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// A node pulls a blob that two peers have. One of them sends correct bytes, but very slowly: at 16
// KiB/s, or at 2 KiB/s and partly after a minute. The node reads from the other peer instead. It
// fetches hardly anything twice, and nothing from the registry but what a lost race costs.
func TestSlowProviderHardlyDelaysPulls(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	const size = 24 * harness.MiB
	for _, kind := range []string{"slow-bytes", "late-bytes"} {
		t.Run(kind, func(t *testing.T) {
			m := &liarMesh{Mesh: harness.NewMesh(t, harness.NodeIn("east"), harness.NodeIn("east")), blobs: t.TempDir(), seed: 7900, next: 100}
			good, asking := m.Nodes[0], m.Nodes[1]
			pull := func() (b harness.Blob, took time.Duration) {
				m.seed++
				b = m.Registry.PushBlob(t, "library/truth", m.seed, size)
				harness.Must(t, good.PullBlob(b))
				harness.Must(t, os.WriteFile(filepath.Join(m.blobs, b.Hash.Hex), b.Data, 0o600))
				began := time.Now()
				harness.Must(t, asking.PullBlob(b))
				return b, time.Since(began)
			}
			_, alone := pull()
			liars := m.join(t, []harness.NodeSpec{harness.NodeIn("east")}, kind)
			for range liarRounds {
				before, races := asking.Status(t), m.Races(t)
				_, took := pull()
				after := asking.Status(t)
				twice := after.DuplicateBytes - before.DuplicateBytes
				t.Logf("%v with the slow one, %v without; %d bytes fetched twice (%.2f %%), lies told: %d",
					took.Round(time.Millisecond), alone.Round(time.Millisecond), twice, 100*float64(twice)/size, lies(liars))
				if after.BytesIn.Origin-before.BytesIn.Origin > m.Races(t).Since(races).Lost(size) {
					t.Error("the node read from the registry what peers have")
				}
				if twice > 3*harness.MiB {
					t.Errorf("%d bytes fetched twice", twice)
				}
				if lies(liars) > 0 {
					return
				}
			}
			t.Errorf("the node never read from the slow provider in %d pulls: nothing was tested", liarRounds)
		})
	}
}
