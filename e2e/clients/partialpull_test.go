package clients

import (
	"archive/tar"
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// podman has one version of a zstd:chunked image, and pulls the files that differ in the next one.
// They are all over the layer, so their pieces would be most of it.
func TestPodmanPartialPullCostsLittleMoreThanDirectly(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.EachGeneration(t, testPodmanPartialPullCostsLittleMoreThanDirectly)
}

func testPodmanPartialPullCostsLittleMoreThanDirectly(t *testing.T, g harness.Generation) {
	if os.Geteuid() != 0 {
		harness.SkipOrFail(t, "podman's overlay driver needs root")
	}
	m := harness.NewMesh(t, harness.NodeIn("east"), harness.NodeIn("east"))
	const repo, files, changed, fileBytes = "/library/chunked:", 400, 40, 30_000
	builder, content, random := partialPodman(t, g), make([]byte, files*fileBytes), rand.NewChaCha8([32]byte{})
	_, _ = random.Read(content)
	for _, tag := range []string{"v1", "v2"} {
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		for i := range files {
			file := content[i*fileBytes:][:fileBytes]
			if i%(files/changed) == 0 {
				_, _ = random.Read(file)
			}
			harness.Must(t, w.WriteHeader(&tar.Header{Name: fmt.Sprintf("f%04d", i), Size: fileBytes, Mode: 0o644}))
			_, _ = w.Write(file) // Close reports it
		}
		harness.Must(t, w.Close())
		path := filepath.Join(t.TempDir(), "root.tar")
		harness.Must(t, os.WriteFile(path, archive.Bytes(), 0o600))
		builder("import", path, m.Registry.Addr+repo+tag)
		builder("push", "--tls-verify=false", "--compression-format", "zstd:chunked", m.Registry.Addr+repo+tag)
	}
	update := func(from string) (bytes, requests int64) {
		podman := partialPodman(t, g)
		podman("pull", "--tls-verify=false", from+repo+"v1")
		before := m.Registry.Proxy.Counts()
		podman("pull", "--tls-verify=false", from+repo+"v2")
		after := m.Registry.Proxy.Counts()
		return after.BlobBytes - before.BlobBytes, after.BlobRequests - before.BlobRequests
	}
	direct, _ := update(m.Registry.Proxy.Addr)
	if direct > 2*changed*fileBytes {
		t.Fatalf("podman does not pull partially: it has read %d bytes", direct)
	}
	for _, n := range m.Nodes {
		sent, requests := update(n.Mirror())
		t.Logf("%d bytes in %d requests; directly %d bytes", sent, requests, direct)
		if sent > 3*direct || requests > 20 {
			t.Error("want at most three times the bytes, in 20 requests")
		}
		if got := n.Metric(t, `meshd_origin_bytes_total{reason="passed_on"}`); got == 0 || got > float64(sent) {
			t.Errorf("%.0f bytes count as passed on", got)
		}
	}
}

// podmanFault matches a race in podman 4.3, which also happens without a mirror.
var podmanFault = regexp.MustCompile(`Failed to retrieve partial blob: .*bad file descriptor`)

// partialPodman returns a function that runs podman with partial pulls and a store of its own.
func partialPodman(t *testing.T, g harness.Generation) func(args ...string) {
	dir, err := os.MkdirTemp("", "meshd-e2e-") // podman refuses a long runroot
	harness.Must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	config := filepath.Join(dir, "storage.conf")
	harness.Must(t, os.WriteFile(config, fmt.Appendf(nil, `[storage]
driver = "overlay"
runroot = "%[1]s/run"
graphroot = "%[1]s/root"
[storage.options]
pull_options = {enable_partial_images = "true"}
[storage.options.overlay]
skip_mount_home = "true"
`, dir), 0o600))
	return func(args ...string) {
		t.Helper()
		args = append([]string{"--cgroup-manager", "cgroupfs", "--events-backend", "none", "--log-level", "debug"}, args...)
		out, err := harness.RunWithEnv([]string{"CONTAINERS_STORAGE_CONF=" + config}, g.Program(t, "podman"), args...)
		harness.Must(t, err)
		if fault := podmanFault.FindString(out); fault != "" {
			t.Skipf("podman has given up its partial pull, so the counts say nothing: %s", fault)
		}
	}
}
