package harness

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestMain(m *testing.M) { Main(m) }

func TestMachineHasWhatTheTestsNeed(t *testing.T) {
	if missing := strings.Join(missing(), ", "); missing != "" {
		tell("SKIPPED: end-to-end tests that need " + missing + " (make test-all as root runs them)")
		SkipOrFail(t, "this machine lacks "+missing)
	}
}

// missing returns what end-to-end tests of all packages need and this machine lacks.
func missing() (names []string) {
	if os.Getuid() != 0 {
		names = append(names, "root")
	}
	for _, name := range []string{"docker-registry", "dockerd", "containerd", "podman", "buildah", "skopeo", "chromium", "curl", "aria2c", "npm"} {
		if _, err := exec.LookPath(name); err != nil {
			names = append(names, name)
		}
	}
	return names
}

// tell prints a line at the terminal or pipe of `go test`, which hides what packages that pass print.
func tell(line string) {
	out, err := os.OpenFile(fmt.Sprintf("/proc/%d/fd/2", os.Getppid()), os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer out.Close()
	if info, err := out.Stat(); err == nil && !info.Mode().IsRegular() { // in a file, go test would overwrite it
		fmt.Fprintln(out, line)
	}
}
