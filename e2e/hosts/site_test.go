//go:build linux

package hosts

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Machines are in lan. They reach registryIP through gatewayIP, or only through the proxy there.
const (
	lan        = "10.9.0"
	gatewayIP  = lan + ".254"
	cacheIP    = gatewayIP
	registryIP = "10.9.1.1"
	hubIP      = "10.9.1.2"
)

// site is a company's network without egress. Its servers run in the test's process.
type site struct {
	t        *testing.T
	host     host   // what all machines are like
	path     string // the machines' PATH
	meshd    string // the paths of programs
	cripull  string
	buildx   string
	nerdctl  string
	registry *registry
	machines int // how many there are
}

// onSite runs test in a new process with namespaces of its own.
func onSite(t *testing.T, h host, test func(*site)) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "docker-registry", "ip", "runc", "unshare", "nsenter", "setpriv")
	if os.Geteuid() != 0 {
		harness.SkipOrFail(t, "namespaces need root")
	}
	h.generation.Program(t, h.family())
	s := &site{
		t: t, host: h, path: binDir + ":" + h.generation.SearchPath(t),
		meshd: harness.Meshd(t), cripull: harness.Tool(t, "./cripull"),
		buildx: filepath.Join(harness.Conda(t, "buildx"), "bin"),
	}
	if h.client == "nerdctl" {
		s.nerdctl = harness.Nerdctl(t)
	}
	if h.rootless {
		harness.NeedPrograms(t, "newuidmap", "runuser")
	}
	if !harness.Isolated(t, 15*time.Minute, unix.CLONE_NEWPID, func() {}) {
		return
	}
	t.Log(h)
	s.run(`ip link set lo up
		ip link add lan address 02:00:00:00:00:01 up type bridge
		for address; do ip address add $address/24 dev lan; done`, gatewayIP, registryIP, hubIP)
	s.registry = startRegistry(t)
	startProxy(t)
	test(s)
}

// run runs a shell script outside the machines. It has to succeed.
func (s *site) run(script string, args ...string) {
	s.t.Helper()
	_, err := harness.Run("sh", append([]string{"-ec", script, "sh"}, args...)...)
	harness.Must(s.t, err)
}
