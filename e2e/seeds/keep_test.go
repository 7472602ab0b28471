package seeds

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// An image is kept on two hosts. A third one joins, with nothing on its disk and a new identity, and its
// containerd has the image unpacked before anybody asks for it. The registry sends it once in all.
func TestHostThatJoinsHasKeptImage(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t, "--min-free", "0")
	hosts := make(map[string]*harness.Containerd)
	for i := 1; i <= 3; i++ {
		hosts[m.Net.Host(i)] = harness.StartCRI(t, m.Net.Host(i)+":65001")
	}
	m.FlagsOf = func(n *harness.Node) []string { return []string{"--runtime-socket", hosts[n.Host].Socket()} }
	m.Start(t, harness.SeedIn("east"), harness.NodeIn("east"))
	late := &harness.Node{Mesh: m, Host: m.Net.Host(3), Zone: "east", Dir: filepath.Join(m.Dir, "late")}

	img := m.Registry.PushImage(t, "library/kept", 7, 8*harness.MiB, 3*harness.MiB)
	const name = "docker.io/library/kept:latest"
	out, err := m.Nodes[1].Run(t, "preheat", "kept", "--unpack", "--keep", "--check")
	if err != nil || !strings.Contains(out, "hosts lack 22.0 MiB in all") {
		t.Errorf("a check shows %s%v", out, err)
	}
	_, err = m.Nodes[1].Run(t, "preheat", "kept", "--unpack", "--keep", "--wait")
	harness.Must(t, err)
	for _, n := range m.Nodes {
		harness.Must(t, hosts[n.Host].Unpacked(name))
	}

	late.Start(t)
	late.WaitFor(t, "the kept image", 2*time.Minute, func() error { return hosts[late.Host].Unpacked(name) })
	m.CheckCopies(t, img.Size, harness.MaxCopies)
	late.WaitFor(t, "a list with three hosts", time.Minute, func() error {
		out, err := m.Nodes[0].Run(t, "preheat", "ls")
		if err == nil && !strings.Contains(out, name+"  3      3      0             0") {
			err = fmt.Errorf("preheat ls shows\n%s", out)
		}
		return err
	})

	// Hosts forget an ended wish, also one that was away meanwhile.
	harness.Must(t, late.Terminate(t, time.Minute))
	_, err = m.Nodes[0].Run(t, "preheat", "unkeep", "kept")
	harness.Must(t, err)
	late.Start(t)
	late.WaitFor(t, "an empty list", time.Minute, func() error {
		out, err := late.Run(t, "preheat", "ls")
		if err == nil && strings.Contains(out, name) {
			err = fmt.Errorf("preheat ls shows\n%s", out)
		}
		return err
	})
}

// dockerd and podman, which has the same API, pull what a preheat has brought to their node.
func TestPreheatUnpacksInDockerAndPodman(t *testing.T) {
	t.Parallel()
	harness.NeedPrograms(t, "dockerd", "podman")
	m := harness.PrepareMesh(t, "--min-free", "0")
	docker := harness.StartDocker(t, m.Net.Host(1)+":65001")
	podmanSocket, podman := startPodman(t, fmt.Sprintf("[[registry]]\nprefix = \"docker.io\"\nlocation = %q\ninsecure = true\n", m.Net.Host(2)+":65001"))
	sockets := map[string]string{m.Net.Host(1): docker.Socket(), m.Net.Host(2): podmanSocket}
	m.FlagsOf = func(n *harness.Node) []string {
		if s := sockets[n.Host]; s != "" {
			return []string{"--runtime-socket", s}
		}
		return nil
	}
	m.Start(t, harness.SeedIn("east"), harness.NodeIn("east"), harness.NodeIn("east"))
	img := m.Registry.PushImage(t, "library/unpacked", 8, 2*harness.MiB)

	out, err := m.Nodes[0].Run(t, "preheat", "unpacked", "--unpack", "--wait")
	if err == nil || !strings.Contains(out, "2 of 3 nodes have it, 1 failed") || !strings.Contains(out, "lacks the setting runtime-socket") {
		t.Errorf("one host does not allow to unpack, but: %s%v", out, err)
	}
	m.CheckCopies(t, img.Size, harness.MaxCopies)
	out, err = docker.Run("image", "inspect", "--format", "{{.RepoDigests}}", "unpacked")
	if err != nil || !strings.Contains(out, img.Digest.String()) {
		t.Errorf("dockerd has %s%v", out, err)
	}
	out, err = podman("image", "inspect", "--format", "{{.Digest}}", "docker.io/library/unpacked")
	if err != nil || !strings.Contains(out, img.Digest.String()) {
		t.Errorf("podman has %s%v", out, err)
	}
}

// startPodman starts podman's service with this registries.conf. cli runs other podman commands
// with the same storage.
func startPodman(t *testing.T, text string) (socket string, cli func(args ...string) (string, error)) {
	t.Helper()
	harness.NeedPrograms(t, "podman")
	dir, err := os.MkdirTemp("", "meshd-e2e-") // the path of a socket must be short
	harness.Must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket, registries := filepath.Join(dir, "podman.sock"), filepath.Join(dir, "registries.conf")
	harness.Must(t, os.WriteFile(registries, []byte(text), 0o600))
	flags := []string{"--root", dir + "/root", "--runroot", dir + "/run", "--storage-driver", "vfs", "--cgroup-manager", "cgroupfs", "--tmpdir", dir + "/tmp", "--events-backend", "none"}
	service := exec.Command("podman", append(flags, "system", "service", "--time", "0", "unix://"+socket)...)
	service.Env = append(os.Environ(), "CONTAINERS_REGISTRIES_CONF="+registries)
	p := harness.StartProcess(t, "podman", service)
	p.WaitFor(t, "a socket", time.Minute, func() error { _, err := os.Stat(socket); return err })
	return socket, func(args ...string) (string, error) { return harness.Run("podman", append(flags, args...)...) }
}
