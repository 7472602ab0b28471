package clients

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// containerd pulls everything from the company's cache, and no registry can be reached. After setup it
// still does, but the cache sends one copy for two hosts.
func TestSetupKeepsTheCacheOfTheCompany(t *testing.T) {
	t.Parallel()
	harness.EachGeneration(t, testSetupKeepsTheCacheOfTheCompany)
}

func testSetupKeepsTheCacheOfTheCompany(t *testing.T, g harness.Generation) {
	g.Program(t, "containerd") // installing it needs the network
	if !harness.Offline(t) {
		return
	}
	m := harness.PrepareMesh(t)
	certs := func(n *harness.Node) string { return n.Dir + "-certs.d" }
	m.FlagsOf = func(n *harness.Node) []string { return []string{"--mirrors-from", certs(n)} }
	m.Start(t, harness.NodeIn("one"), harness.NodeIn("one"))
	img := m.Registry.PushImage(t, "team/cached", 14, 2*harness.MiB)
	for _, n := range m.Nodes {
		file := filepath.Join(certs(n), "_default/hosts.toml")
		harness.Must(t, os.MkdirAll(filepath.Dir(file), 0o755))
		harness.Must(t, os.WriteFile(file, fmt.Appendf(nil, "[host.%q]\n", m.Origin), 0o600))
		harness.Must(t, os.Chmod(file, 0o644))
		_, err := harness.Run(harness.Meshd(t), "setup", "containerd", "--mirror-addr", n.Mirror(), "--certs-dir", certs(n), "--mirrors-from", certs(n),
			"--setup-dir", t.TempDir())
		harness.Must(t, err)
		_, err = g.StartContainerd(t).Run("content", "fetch", "--hosts-dir", certs(n), "registry.test/team/cached:latest")
		harness.Must(t, err)
		if got := n.Status(t).BytesIn.Network(); got < img.Size {
			t.Errorf("%d bytes came through %s, the image has %d", got, n.Name, img.Size)
		}
	}
	m.CheckCopies(t, img.Size, 1.01)
	out, err := harness.Run(harness.Meshd(t), "doctor", "--admin-addr", m.Nodes[0].Admin(), "--data-dir", m.Nodes[0].Dir)
	if !strings.Contains(fmt.Sprint(out, err), "reads through "+m.Origin) {
		t.Errorf("doctor says\n%s%v", out, err)
	}
}
