//go:build linux

package release

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// debian is a container that runs systemd. /meshd.deb is the package.
type debian struct {
	*harness.Process

	podman podman
	root   string
}

// bootDebian starts a Debian with little else, in the network of the test.
func bootDebian(t *testing.T, dist string) debian {
	t.Helper()
	d := newDebian(t)
	d.boot(t, dist)
	return d
}

// newDebian makes the files of a Debian that has some more packages.
func newDebian(t *testing.T, packages ...string) debian {
	t.Helper()
	d := debian{podman: newPodman(t), root: t.TempDir()}
	_, err := harness.Run("./cleanroot", append([]string{d.root}, packages...)...)
	harness.Must(t, err)
	return d
}

// boot starts the container with some more flags of podman, and waits for its services.
func (d *debian) boot(t *testing.T, dist string, flags ...string) {
	t.Helper()
	packages, err := filepath.Glob(filepath.Join(dist, "*.deb"))
	harness.Must(t, err)
	if len(packages) != 1 {
		t.Fatalf("packages: %v", packages)
	}
	flags = append(flags, "--systemd", "always", "--volume", packages[0]+":/meshd.deb:ro", "--rootfs", d.root, "/lib/systemd/systemd")
	d.Process = d.podman.start("debian", flags...)
	d.WaitFor(t, "all services", patience, func() error { return d.shell("systemctl is-system-running") })
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(d.run("journalctl", "--unit", "meshd", "--output", "short-precise"))
		}
	})
}

// run runs a command and returns what it prints. The test ends if it fails.
func (d debian) run(args ...string) string {
	d.podman.t.Helper()
	return d.podman.run(append([]string{"exec", "debian"}, args...)...)
}

// shell runs a script until its first error.
func (d debian) shell(script string) error {
	out, err := d.podman.command("exec", "debian", "sh", "-ec", script).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", script, err, out)
	}
	return nil
}

func (d debian) write(t *testing.T, path, text string) {
	t.Helper()
	path = filepath.Join(d.root, path)
	harness.Must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	harness.Must(t, os.WriteFile(path, []byte(text), 0o644))
}
