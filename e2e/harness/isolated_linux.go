package harness

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// isolatedEnv is an environment variable that is set in the process that Isolated starts.
const isolatedEnv = "MESHD_E2E_ISOLATED"

// Isolated reports whether the caller has to run its test in this process. If root runs the test,
// Isolated calls build, which may still use the network, and starts the test again in a new
// process with network and mount namespaces of its own, so that no interfaces and mounts can be
// left behind. clone has the flags of further namespaces. With CLONE_NEWPID, no process can be
// left behind either. Isolated waits for the new process, which may take as long as limit, and
// returns false. In the new process, and for other users, it returns true.
func Isolated(t *testing.T, limit time.Duration, clone uintptr, build func()) bool {
	t.Helper()
	if os.Geteuid() != 0 {
		return true
	}
	if os.Getenv(isolatedEnv) != "" {
		Must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
		if os.Getpid() == 1 {
			Must(t, unix.Mount("proc", "/proc", "proc", 0, ""))
		}
		return true
	}
	self, err := os.Executable()
	Must(t, err)
	build()
	cmd := exec.Command(self, "-test.run", "^"+t.Name()+"$", "-test.v", "-test.timeout", limit.String())
	cmd.Env = append(os.Environ(), isolatedEnv+"=1", "TMPDIR="+t.TempDir())
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | clone, Pdeathsig: syscall.SIGKILL}
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Errorf("in new namespaces: %v", err)
	}
	return false
}

// Offline is Isolated with nothing but loopback. It is for tests of what a node refuses to connect to: if the
// node did it, nothing would leave this machine.
func Offline(t *testing.T) bool {
	t.Helper()
	if !Isolated(t, 5*time.Minute, 0, func() { Meshd(t) }) {
		return false
	}
	if os.Geteuid() == 0 {
		lo, err := netlink.LinkByName("lo")
		Must(t, err)
		Must(t, netlink.LinkSetUp(lo))
	}
	return true
}
