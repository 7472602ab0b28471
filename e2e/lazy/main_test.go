//go:build linux

package lazy

import (
	"os"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// isolated reports whether the caller has to run its test. The test then has namespaces of its own
// with an empty /run, so that no container and no mount can be left behind.
func isolated(t *testing.T) bool {
	t.Helper()
	harness.NeedPrograms(t, "containerd", "ctr", "runc", "docker-registry", "ldd")
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		harness.SkipOrFail(t, "the snapshotter needs root and /dev/fuse")
	}
	if !harness.Isolated(t, 15*time.Minute, unix.CLONE_NEWPID, func() {
		harness.Meshd(t)
		for _, tool := range []string{"./stargzd", "./estargz", "./cripull"} {
			harness.Tool(t, tool)
		}
	}) {
		return false
	}
	harness.Must(t, unix.Mount("tmpfs", "/run", "tmpfs", 0, "mode=755"))
	lo, err := netlink.LinkByName("lo")
	harness.Must(t, err)
	harness.Must(t, netlink.LinkSetUp(lo))
	return true
}
