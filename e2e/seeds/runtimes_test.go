package seeds

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/meshd-project/meshd/e2e/harness"
)

// containerRuntime is a real runtime that has no mirror, and reaches the registries of a test
// itself.
type containerRuntime struct {
	socket string
	cli    func(args ...string) (string, error) // docker, podman, or ctr for Kubernetes' namespace
	list   []string                             // arguments for a list of all images with their digests
}

// runtimes start each kind of runtime, for registries with these addresses.
var runtimes = map[string]func(t *testing.T, registries ...string) containerRuntime{
	"containerd": func(t *testing.T, registries ...string) containerRuntime {
		t.Helper()
		return startContainerd(t, func(string) {}, registries...)
	},
	"docker": func(t *testing.T, _ ...string) containerRuntime {
		t.Helper()
		config := filepath.Join(t.TempDir(), "daemon.json")
		harness.Must(t, os.WriteFile(config, []byte("{}"), 0o600))
		d := harness.StartDockerWith(t, config)
		return containerRuntime{d.Socket(), d.Run, []string{"images", "--all", "--digests"}}
	},
	"podman": func(t *testing.T, registries ...string) containerRuntime {
		t.Helper()
		config := ""
		for _, r := range registries {
			config += fmt.Sprintf("[[registry]]\nlocation = %q\ninsecure = true\n", r)
		}
		socket, cli := startPodman(t, config)
		return containerRuntime{socket, cli, []string{"images", "--all", "--digests"}}
	},
}

// startContainerd starts a containerd for Kubernetes. prepare gets the directory for its images.
func startContainerd(t *testing.T, prepare func(root string), registries ...string) containerRuntime {
	t.Helper()
	hosts := t.TempDir()
	for _, r := range registries {
		harness.Must(t, os.Mkdir(filepath.Join(hosts, r), 0o700))
		harness.Must(t, os.WriteFile(filepath.Join(hosts, r, "hosts.toml"), fmt.Appendf(nil, "server = \"http://%s\"\n", r), 0o600))
	}
	c := harness.StartContainerdWith(t, func(dir string) string {
		prepare(filepath.Join(dir, "root"))
		return harness.CRIConfig(hosts)
	})
	return containerRuntime{c.Socket(), func(args ...string) (string, error) {
		return harness.Run("ctr", append([]string{"-a", c.Socket(), "-n", "k8s.io"}, args...)...)
	}, []string{"images", "ls"}}
}

func (r containerRuntime) images(t *testing.T) string {
	t.Helper()
	out, err := r.cli(r.list...)
	harness.Must(t, err)
	return out
}

// has returns nil if containers with this name of an image get the one with the digest.
func (r containerRuntime) has(image string, d v1.Hash) error {
	args := []string{"image", "inspect", "--format", "{{.RepoDigests}}", image}
	if r.list[1] == "ls" {
		args = []string{"images", "ls", "name==" + image}
	}
	out, err := r.cli(args...)
	if err == nil && !strings.Contains(out, d.String()) {
		err = fmt.Errorf("%s is not %s: %s", image, d, out)
	}
	return err
}

// prepareMesh returns a mesh whose nodes know its registry by the address, which it returns too.
// They use all of the disk, so that it does not matter how full that is.
func prepareMesh(t *testing.T, flags ...string) (m *harness.Mesh, registry string) {
	t.Helper()
	m = harness.PrepareMesh(t)
	registry = m.Registry.Proxy.Addr
	m.Flags = append([]string{"--registry", registry + "=" + m.Registry.URL(), "--min-free", "0"}, flags...)
	return m, registry
}

// startWith starts a single node that may use a runtime.
func startWith(t *testing.T, m *harness.Mesh, r containerRuntime) *harness.Node {
	t.Helper()
	m.Flags = append(m.Flags, "--runtime-socket", r.socket)
	return m.StartStandalone(t)
}

// pushLayers pushes an image with the tag latest.
func pushLayers(t *testing.T, m *harness.Mesh, repo, arch string, layers ...v1.Layer) *harness.Image {
	t.Helper()
	img, info := harness.BuildImage(t, repo, "latest", arch, layers...)
	ref, err := name.NewTag(m.Registry.Addr+"/"+repo+":latest", name.Insecure)
	harness.Must(t, err)
	harness.Must(t, remote.Write(ref, img))
	return info
}

// makeReady gives the command that pipelines give.
func makeReady(t *testing.T, n *harness.Node, args ...string) (string, error) {
	t.Helper()
	return n.Run(t, append([]string{"preheat", "--unpack", "--keep", "--wait"}, args...)...)
}

// mustBeReady fails the test unless makeReady succeeds.
func mustBeReady(t *testing.T, n *harness.Node, args ...string) string {
	t.Helper()
	out, err := makeReady(t, n, args...)
	harness.Must(t, err)
	return out
}

// wantFailure fails the test unless makeReady ends with exit code 1 and this reason.
func wantFailure(t *testing.T, n *harness.Node, reason string, args ...string) {
	t.Helper()
	out, err := makeReady(t, n, args...)
	if err == nil || !strings.Contains(err.Error(), "exit status 1") || !strings.Contains(err.Error(), reason) {
		t.Errorf("want %q, got %s%v", reason, out, err)
	}
}
