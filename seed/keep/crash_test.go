package keep

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/seed/internal/crashes"
)

// restart stops a node in the middle of its work and starts it again. After a crash, its files are
// as they were while it ran.
func (n *testNode) restart(t *testing.T, crash bool) {
	t.Helper()
	synctest.Wait()
	if crash {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(filepath.Dir(n.cfg.File))); err != nil {
			t.Fatal(err)
		}
		n.cfg.File = filepath.Join(dir, filepath.Base(n.cfg.File))
	}
	n.stop()
	n.start(t)
}

func TestImageIsGivenUpOnlyAfterCrashesInARow(t *testing.T) {
	for name, row := range map[string]struct {
		configured, crash bool
		times             int
		givenUp           bool
	}{
		"clean restarts":           {times: 2 * crashes.Limit},
		"few crashes":              {crash: true, times: crashes.Limit - 1},
		"many crashes":             {crash: true, times: crashes.Limit, givenUp: true},
		"many crashes, configured": {configured: true, crash: true, times: crashes.Limit, givenUp: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &registry{tags: map[string]digest.Digest{}}
				r.push("app:v7", "seven")
				n := newNodes(t, r, 1)[0]
				wish := func() { n.keep(t, "app:v7") }
				if row.configured {
					n.cfg.Own, wish = []string{"r.example/app:v7"}, func() { n.restart(t, false) }
				}
				n.start(t)
				wish()
				for range row.times {
					n.restart(t, row.crash)
				}
				if row.givenUp {
					time.Sleep(2 * checkInterval)
					if got := n.Reports()[0]; got.State != Failed || got.Reason != crashes.ErrTooMany.Error() {
						t.Errorf("%+v", got)
					}
					wish()
				}
				time.Sleep(checkInterval)
				if err := allReady([]*testNode{n}, 1); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
