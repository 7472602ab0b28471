package harness

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// Docker is a dockerd that belongs to one test, and the docker command that talks to it.
type Docker struct {
	*Process
	generation Generation
	client     string // the docker command
	host       string // DOCKER_HOST
	Config     string // configuration directory of the client, with logins; "" is the default one
}

// StartDocker starts a dockerd that pulls images of Docker Hub from the address mirror. env are
// more environment variables for it.
func (g Generation) StartDocker(t testing.TB, mirror string, env ...string) *Docker {
	t.Helper()
	config := filepath.Join(t.TempDir(), "daemon.json")
	Must(t, os.WriteFile(config, fmt.Appendf(nil, `{"registry-mirrors": ["http://%s"]}`, mirror), 0o600))
	return g.StartDockerWith(t, config, env...)
}

// StartDockerWith starts a dockerd that reads the file config as its daemon.json. The dockerd
// changes nothing outside a directory of its own.
func (g Generation) StartDockerWith(t testing.TB, config string, env ...string) *Docker {
	t.Helper()
	g.Program(t, "containerd") // dockerd starts it
	if os.Getuid() != 0 {
		SkipOrFail(t, "dockerd needs root")
	}
	dir, err := os.MkdirTemp("", "meshd-e2e-docker-") // the path of a socket must be short
	Must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	d := &Docker{generation: g, client: g.Program(t, "docker"), host: "unix://" + dir + "/docker.sock"}
	// If the mirror fails, dockerd tries Docker Hub itself. This proxy refuses that at once.
	refuse := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(refuse.Close)
	cmd := exec.Command(g.Program(t, "dockerd"), "--config-file", config, "--data-root", dir+"/root", "--exec-root", dir+"/exec",
		"--pidfile", dir+"/pid", "-H", d.host, "--bridge", "none", "--iptables=false", "--ip6tables=false",
		"--ip-forward=false", "--ip-masq=false", "--userland-proxy=false")
	cmd.Env = append(append(os.Environ(), "PATH="+g.SearchPath(t), "HTTPS_PROXY="+refuse.URL), env...)
	d.Process = StartProcess(t, "dockerd", cmd)
	t.Cleanup(func() { d.Terminate(t, time.Minute) }) // SIGKILL would leave its containerd running
	d.WaitForSocket(t, d.Socket())
	_, err = d.Run("version") // is answered once dockerd is ready
	Must(t, err)
	return d
}

// Run runs a docker command with this dockerd and returns what it prints.
func (d *Docker) Run(args ...string) (string, error) {
	if d.Config != "" {
		args = append([]string{"--config", d.Config}, args...)
	}
	return Run(d.client, append([]string{"-H", d.host}, args...)...)
}

// Pull pulls an image and checks that dockerd has the configuration, layers and digest that were
// pushed.
func (d *Docker) Pull(img *Image) error {
	ref := strings.TrimPrefix(img.Repo, "library/") + ":" + img.Tag
	if _, err := d.Run("pull", ref); err != nil {
		return err
	}
	out, err := d.Run("image", "inspect", ref)
	if err != nil {
		return err
	}
	var got []struct {
		ID          string `json:"Id"`
		RepoDigests []string
		RootFS      struct{ Layers []v1.Hash }
	}
	if err := json.Unmarshal([]byte(out), &got); err != nil || len(got) != 1 {
		return fmt.Errorf("docker image inspect: %w: %s", err, out)
	}
	switch {
	case got[0].ID != d.ImageID(img).String():
		return fmt.Errorf("docker has the id %s, want %v", got[0].ID, d.ImageID(img))
	case !slices.Equal(got[0].RootFS.Layers, img.DiffIDs):
		return fmt.Errorf("docker has layers %v, want %v", got[0].RootFS.Layers, img.DiffIDs)
	case len(got[0].RepoDigests) != 1 || !strings.HasSuffix(got[0].RepoDigests[0], "@"+img.Digest.String()):
		return fmt.Errorf("docker has digests %v, want %v", got[0].RepoDigests, img.Digest)
	}
	return nil
}

// ImageID returns the id that dockerd gives an image. That is the digest of the configuration, but
// with containerd's image store it is the digest that the tag names.
func (d *Docker) ImageID(img *Image) v1.Hash {
	if d.generation == Debian {
		return img.Manifest.Config.Digest
	}
	return img.Digest
}

// Remove deletes an image from dockerd.
func (d *Docker) Remove(img *Image) error {
	_, err := d.Run("image", "rm", strings.TrimPrefix(img.Repo, "library/")+":"+img.Tag)
	return err
}

// Socket returns the path of the socket for clients.
func (d *Docker) Socket() string { return strings.TrimPrefix(d.host, "unix://") }
