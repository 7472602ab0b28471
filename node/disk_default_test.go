package node

import (
	"testing"

	"github.com/meshd-project/meshd/node/config"
)

func TestDefaultMinFreeFollowsTheDisk(t *testing.T) {
	for name, row := range map[string]struct{ disk, minFree, target int64 }{
		"small": {800 << 20, 40 << 20, 60 << 20},
		"large": {100 << 30, 1 << 30, 3 << 29},
	} {
		settings := config.Default().Store
		settings.MinFreeShare = 0 // set if this machine has a kubelet
		if c := storeConfig(settings, "", row.disk); c.Reserved(row.disk) != row.minFree || c.FreeTarget != row.target {
			t.Errorf("%s: %d bytes stay free, and the target is %d", name, c.Reserved(row.disk), c.FreeTarget)
		}
	}
}
