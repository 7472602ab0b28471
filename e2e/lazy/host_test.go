//go:build linux

package lazy

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
)

// noBackgroundFetch begins a config.toml. Without it the snapshotter soon has the whole layer, and
// a container's reads no longer reach meshd.
const noBackgroundFetch = "no_background_fetch = true\n"

// recipe returns the snapshotter's settings in docs/lazy.md, for a registry and a mirror.
func recipe(t *testing.T, registry, mirror string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/lazy.md")
	harness.Must(t, err)
	_, text, ok := strings.Cut(string(page), "```toml\n")
	if text, _, _ = strings.Cut(text, "```"); !ok {
		t.Fatal("docs/lazy.md has no recipe")
	}
	return strings.NewReplacer("ghcr.io", registry, "127.0.0.1:16", mirror).Replace(text)
}

// host is a containerd with stargz-snapshotter.
type host struct {
	*harness.Containerd
	root string // of the snapshotter
}

// startHost starts a containerd that pulls from mirror, and a snapshotter with a config.toml. Unless
// loginAt is "", the snapshotter has harness.User's login for that address.
func startHost(t *testing.T, mirror, config, loginAt string) host {
	t.Helper()
	root, err := os.MkdirTemp("/run", "stargz")
	harness.Must(t, err)
	socket, file := filepath.Join(root, "socket"), filepath.Join(root, "config.toml")
	harness.Must(t, os.WriteFile(file, []byte(config), 0o600))
	logins := t.TempDir()
	if loginAt != "" {
		user := harness.User
		if loginAt == mirror {
			user = clientsetup.NamedUser(user, harness.GuardedHost)
		}
		logins = harness.LoginDir(t, loginAt, user, harness.Password)
	}
	cmd := exec.Command(harness.Tool(t, "./stargzd"), socket, file, root)
	cmd.Env = append(os.Environ(), "DOCKER_CONFIG="+logins)
	harness.StartProcess(t, "stargzd", cmd).WaitFor(t, "a socket", time.Minute, func() error {
		_, err := os.Stat(socket)
		return err
	})
	return host{root: root, Containerd: harness.StartContainerdWith(t, func(string) string {
		cri := strings.Replace(harness.CRIConfig(harness.HostsDir(t, mirror)), `"native"`, "\"stargz\"\ndisable_snapshot_annotations = false", 1)
		return cri + fmt.Sprintf("[proxy_plugins.stargz]\ntype = \"snapshot\"\naddress = %q\n", socket)
	})}
}

// container is a running program.
type container struct {
	in  io.Writer
	out *bufio.Reader
}

// run pulls an image as a kubelet does, with a user and a password if login has them, and starts a
// command in it. The test fails unless the snapshotter has mounted the layer lazily.
func (h host) run(t *testing.T, image string, login []string, command ...string) container {
	t.Helper()
	_, err := harness.Run(harness.Tool(t, "./cripull"), append([]string{h.Socket(), image}, login...)...)
	harness.Must(t, err)
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil || !strings.Contains(string(mounts), " "+h.root+"/") {
		t.Fatalf("%s is not mounted lazily: %v", image, err)
	}
	args := []string{"-a", h.Socket(), "-n", "k8s.io", "run", "--rm", "--cgroup", "", "--snapshotter", "stargz", image, rand.Text()}
	cmd := exec.Command("ctr", append(args, command...)...)
	in, err := cmd.StdinPipe()
	harness.Must(t, err)
	out, err := cmd.StdoutPipe()
	harness.Must(t, err)
	cmd.Stderr = cmd.Stdout
	harness.Must(t, cmd.Start())
	t.Cleanup(func() {
		_, _ = io.WriteString(in, "exit\n") // fails if the program has ended
		in.Close()
		defer time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() }).Stop()
		_ = cmd.Wait()
	})
	return container{in, bufio.NewReader(out)}
}

// expect fails the test unless the next line of the program's output begins with want.
func (c container) expect(t *testing.T, want string) {
	t.Helper()
	if line, err := c.out.ReadString('\n'); !strings.HasPrefix(line, want) {
		t.Fatalf("the container printed %q, want %q: %v", line, want, err)
	}
}
