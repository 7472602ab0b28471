package exchange

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
)

func TestPreheatWaitsForTheDiskAndClientDoesNot(t *testing.T) {
	for name, preheat := range map[string]bool{"client": false, "preheat": true} {
		t.Run(name, func(t *testing.T) {
			data, d := content(2<<20, 22)
			dir, w := t.TempDir(), want(d, int64(len(data)))
			n := startNode(t, nodeConfig{origin: newOrigin(data), dir: dir})
			if !preheat {
				n.mustPull(w, data)
			} else if err := n.Fetch(t.Context(), w, nil); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "the commit", func() bool { _, ok := n.Stat(testRepository, d); return ok })
			sidecar, err := os.Stat(filepath.Join(dir, "blobs", "sha512", nameOf(d).Encoded()+".meta"))
			if err != nil {
				t.Fatal(err)
			}
			if synced := sidecar.Mode().Perm() == 0o600; synced != preheat { // see store/unsynced.go
				t.Errorf("synced: %v", synced)
			}
		})
	}
}
