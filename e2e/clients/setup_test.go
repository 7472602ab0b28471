package clients

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// setupNode starts a node without peers that reads images of docker.io and quay.io
// from the registry of the test. The function returned runs `meshd setup` for the node.
func setupNode(t *testing.T) (*harness.Registry, *harness.Node, func(args ...string) string) {
	t.Helper()
	m := harness.PrepareMesh(t)
	m.Flags = []string{"--registry", "quay.io=" + m.Origin}
	node := m.StartStandalone(t)
	return m.Registry, node, func(args ...string) string {
		t.Helper()
		out, err := harness.Run(harness.Meshd(t), append(append([]string{"setup"}, args...), "--mirror-addr", node.Mirror())...)
		harness.Must(t, err)
		return out
	}
}

func TestSetupChecksAPull(t *testing.T) {
	t.Parallel()
	r, _, setup := setupNode(t)
	r.PushImage(t, "library/setup", 11, harness.MiB)
	said := setup("docker", "--root", t.TempDir(), "--check", "docker.io/library/setup:latest")
	if !strings.Contains(said, "a pull of docker.io/library/setup:latest passes through it") {
		t.Errorf("setup prints\n%s", said)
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
