package clients

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// setupNode starts a node without peers that reads images of docker.io, quay.io and
// harbor.example:8443 from the registry of the test. The function returned runs `meshd setup` for the node.
func setupNode(t *testing.T) (*harness.Registry, *harness.Node, func(args ...string) string) {
	t.Helper()
	m := harness.PrepareMesh(t)
	m.Flags = []string{"--registry", "quay.io=" + m.Origin, "--registry", "harbor.example:8443=" + m.Origin}
	node := m.StartStandalone(t)
	return m.Registry, node, func(args ...string) string {
		t.Helper()
		out, err := harness.Run(harness.Meshd(t), append(append([]string{"setup"}, args...), "--mirror-addr", node.Mirror())...)
		harness.Must(t, err)
		return out
	}
}

// `meshd setup docker` writes a daemon.json with which dockerd pulls through the node. --undo
// restores the old file.
func TestSetupDocker(t *testing.T) {
	t.Parallel()
	harness.EachGeneration(t, testSetupDocker)
}

func testSetupDocker(t *testing.T, g harness.Generation) {
	r, node, setup := setupNode(t)
	img := r.PushImage(t, "library/setup", 11, harness.MiB)
	root := t.TempDir()
	file := filepath.Join(root, "etc/docker/daemon.json")
	harness.Must(t, os.MkdirAll(filepath.Dir(file), 0o755))
	const own = `{"max-concurrent-downloads": 2}`
	harness.Must(t, os.WriteFile(file, []byte(own), 0o600))
	said := setup("docker", "--root", root, "--check", "docker.io/library/setup:latest")
	if !strings.Contains(said, "a pull of docker.io/library/setup:latest passes through it") {
		t.Errorf("setup prints\n%s", said)
	}
	d := g.StartDockerWith(t, file)
	before := node.Status(t).BytesIn.Network()
	harness.Must(t, d.Pull(img))
	if after := node.Status(t).BytesIn.Network(); after == before {
		t.Error("the pull did not pass through the node")
	}
	setup("docker", "--root", root, "--undo")
	if data, err := os.ReadFile(file); err != nil || string(data) != own {
		t.Errorf("after undo: %q, %v", data, err)
	}
}

// `meshd setup podman` writes files with which skopeo pulls images through the node, also from a
// registry with a port. podman reads the same files.
func TestSetupPodman(t *testing.T) {
	t.Parallel()
	harness.NeedPrograms(t, "skopeo")
	r, node, setup := setupNode(t)
	img := r.PushImage(t, "team/setup", 12, harness.MiB)
	home := t.TempDir()
	setup("podman", "--root", home, "--registry", "quay.io,harbor.example:8443")
	moveToUser(t, home)
	for _, registry := range []string{"quay.io", "harbor.example:8443"} {
		dir := filepath.Join(t.TempDir(), "image")
		_, err := harness.RunWithEnv([]string{"HOME=" + home, "XDG_CONFIG_HOME="}, "skopeo", "--insecure-policy", "copy", "docker://"+registry+"/team/setup:latest", "dir:"+dir)
		harness.Must(t, err)
		harness.Must(t, harness.CheckFile(filepath.Join(dir, "manifest.json"), img.Digest))
	}
	if got := node.Status(t).BytesIn.Origin; got < img.Size {
		t.Errorf("%d bytes came through the node, the image has %d", got, img.Size)
	}
}

// moveToUser makes what `meshd setup podman --root home` has written count for a user with this
// home.
func moveToUser(t *testing.T, home string) {
	t.Helper()
	user := filepath.Join(home, ".config/containers") // a user's configuration replaces that of the system
	harness.Must(t, os.MkdirAll(user, 0o755))
	harness.Must(t, os.WriteFile(filepath.Join(user, "registries.conf"), nil, 0o600))
	// The files are moved, because the clients do not follow symbolic links.
	harness.Must(t, os.Rename(filepath.Join(home, "etc/containers/registries.conf.d"), filepath.Join(user, "registries.conf.d")))
}

// `meshd setup containerd` changes config.toml so that containerd still accepts it, and writes a
// hosts.toml with which ctr pulls through the node. --undo restores the old config.toml.
func TestSetupContainerd(t *testing.T) {
	t.Parallel()
	harness.EachGeneration(t, testSetupContainerd)
}

func testSetupContainerd(t *testing.T, g harness.Generation) {
	r, node, setup := setupNode(t)
	img := r.PushImage(t, "team/setup", 13, harness.MiB)
	dir := t.TempDir()
	config := filepath.Join(dir, "etc/containerd/config.toml")
	harness.Must(t, os.MkdirAll(filepath.Dir(config), 0o755))
	before, err := harness.Run(g.Program(t, "containerd"), "config", "default")
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(config, []byte(before), 0o600))
	setup("containerd", "--root", dir)
	dump, err := harness.Run(g.Program(t, "containerd"), "-c", config, "config", "dump")
	harness.Must(t, err)
	if !strings.Contains(strings.ReplaceAll(dump, "'", `"`), `config_path = "/etc/containerd/certs.d"`) {
		t.Errorf("containerd's configuration is\n%s", dump)
	}

	c := g.StartContainerd(t)
	_, err = c.Run("content", "fetch", "--hosts-dir", filepath.Join(dir, "etc/containerd/certs.d"), "quay.io/team/setup:latest")
	harness.Must(t, err)
	for _, b := range img.Blobs() {
		harness.Must(t, harness.CheckFile(filepath.Join(c.Dir, "root/io.containerd.content.v1.content/blobs/sha256", b.Digest.Hex), b.Digest))
	}
	if got := node.Status(t).BytesIn.Origin; got < img.Size {
		t.Errorf("%d bytes came through the node, the image has %d", got, img.Size)
	}
	harness.Must(t, c.Terminate(t, time.Minute))

	setup("containerd", "--root", dir, "--undo")
	if after, err := os.ReadFile(config); err != nil || string(after) != before {
		t.Errorf("undo does not restore the file: %v", err)
	}
}

// `meshd setup --check` says so if the mirror does not answer or a pull through it fails.
func TestSetupReportsProblems(t *testing.T) {
	t.Parallel()
	_, node, _ := setupNode(t)
	root := t.TempDir()
	for _, row := range []struct{ addr, want string }{
		{node.Host + ":1", "nothing listens on " + node.Host + ":1: start meshd run"},
		{node.Admin(), "is no mirror: it answers /v2/ with 404"},
		{node.Mirror(), "a pull of quay.io/no/such:image through " + node.Mirror()},
	} {
		_, err := harness.Run(harness.Meshd(t), "setup", "docker", "--root", root, "--mirror-addr", row.addr, "--check", "quay.io/no/such:image")
		if err == nil || !strings.Contains(err.Error(), row.want) {
			t.Errorf("%s: got %v, want %q", row.addr, err, row.want)
		}
	}
	data, err := os.ReadFile(filepath.Join(root, "etc/docker/daemon.json"))
	harness.Must(t, err)
	if !json.Valid(data) {
		t.Errorf("daemon.json holds %q", data)
	}
}
