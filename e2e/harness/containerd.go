package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// Containerd is a containerd that belongs to one test and has all its files in Dir.
type Containerd struct {
	*Process
	Dir    string
	client string // the ctr command
}

// StartContainerd starts a containerd without the CRI plugin, which only kubelets need.
func (g Generation) StartContainerd(t testing.TB) *Containerd {
	t.Helper()
	return g.StartContainerdWith(t, func(string) string { return "version = 2\ndisabled_plugins = [\"io.containerd.grpc.v1.cri\"]\n" })
}

// HostsDir makes a directory with a hosts.toml that makes containerd send the requests for every
// registry to the mirror. If the mirror fails, containerd cannot pull from the registry itself,
// because nothing listens at the address that the file gives for it (see hostsTOML).
func HostsDir(t testing.TB, mirror string) string {
	t.Helper()
	dir := t.TempDir()
	Must(t, os.Mkdir(filepath.Join(dir, "_default"), 0o700))
	Must(t, os.WriteFile(filepath.Join(dir, "_default", "hosts.toml"), []byte(hostsTOML(mirror)), 0o600))
	return dir
}

func hostsTOML(mirror string) string {
	ip, _, _ := strings.Cut(mirror, ":")
	return fmt.Sprintf("server = \"http://%s:1\"\n[host.\"http://%s\"]\n  capabilities = [\"pull\", \"resolve\"]\n", ip, mirror)
}

// withoutNRI keeps containerd 2 from listening on /run/nri/nri.sock, which all tests would share.
const withoutNRI = "\n[plugins.\"io.containerd.nri.v1.nri\"]\n  disable = true\n"

// StartContainerdWith starts a containerd. text is called with the directory for containerd's
// files and returns the content of its config.toml.
func (g Generation) StartContainerdWith(t testing.TB, text func(dir string) string) *Containerd {
	t.Helper()
	if os.Getuid() != 0 {
		SkipOrFail(t, "containerd needs root")
	}
	dir, err := os.MkdirTemp("", "meshd-e2e-ctrd-")
	Must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	c := &Containerd{Dir: dir, client: g.Program(t, "ctr")}
	config := filepath.Join(dir, "config.toml")
	Must(t, os.WriteFile(config, []byte(text(dir)+withoutNRI), 0o600))
	c.Process = StartProcess(t, "containerd", exec.Command(g.Program(t, "containerd"), "--config", config, "--root", dir+"/root", "--state", dir+"/state", "--address", c.Socket()))
	t.Cleanup(func() { c.Terminate(t, time.Minute) })
	c.WaitForSocket(t, c.Socket())
	return c
}

// Socket returns the path of the socket for clients.
func (c *Containerd) Socket() string { return c.Dir + "/sock" }

// Run runs a ctr command with this containerd and returns what it prints.
func (c *Containerd) Run(args ...string) (string, error) {
	return Run(c.client, append([]string{"-a", c.Socket()}, args...)...)
}

// Pull fetches an image through the mirror only and checks that containerd has all blobs. img.Repo
// starts with the name of the registry. If header is not "", containerd sends it as the
// Authorization header of each request. args are further flags for `ctr content fetch`.
func (c *Containerd) Pull(t testing.TB, img *Image, mirror, header string, args ...string) error {
	t.Helper()
	registry, _, _ := strings.Cut(img.Repo, "/")
	hosts := filepath.Join(t.TempDir(), registry)
	Must(t, os.MkdirAll(hosts, 0o700))
	text := hostsTOML(mirror)
	if header != "" {
		text += fmt.Sprintf("[host.\"http://%s\".header]\n  authorization = %q\n", mirror, header)
	}
	Must(t, os.WriteFile(filepath.Join(hosts, "hosts.toml"), []byte(text), 0o600))
	ref := img.Repo + ":" + img.Tag
	space := "t" + strings.ToLower(filepath.Base(filepath.Dir(hosts))) + fmt.Sprint(time.Now().UnixNano()) // a new namespace has no content yet
	args = append([]string{"-n", space, "content", "fetch", "--hosts-dir", filepath.Dir(hosts)}, args...)
	if _, err := c.Run(append(args, ref)...); err != nil {
		return err
	}
	out, err := c.Run("-n", space, "content", "ls", "-q")
	for _, b := range append(img.Blobs(), v1.Descriptor{Digest: img.Digest}) {
		if err == nil && !strings.Contains(out, b.Digest.String()) {
			err = fmt.Errorf("containerd lacks %v", b.Digest)
		}
	}
	return err
}
