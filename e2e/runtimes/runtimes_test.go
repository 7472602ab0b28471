//go:build linux

package runtimes

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	containerdSocket  = "/run/containerd/containerd.sock"
	containerdContent = "/var/lib/containerd/io.containerd.content.v1.content"
)

// runtime is Docker, containerd or podman on a host. If a method fails, the test ends.
type runtime interface {
	// setup runs `meshd setup`, and then reloads or restarts the runtime if the output says so.
	setup(flags ...string)
	// pull pulls an image and checks that the runtime has it.
	pull(img image)
}

// eachRuntime runs test for each runtime of each generation, on a host of its own.
func eachRuntime(t *testing.T, test func(*host, runtime)) {
	t.Parallel()
	for _, g := range harness.Generations() {
		for _, row := range []struct {
			name  string
			start func(*host) runtime
		}{
			{"docker", func(h *host) runtime { return startDocker(h, `{"log-level": "info"}`) }},
			{"containerd", func(h *host) runtime { return startContainerd(h) }},
			{"podman", func(h *host) runtime { return installPodman(h) }},
		} {
			t.Run(string(g)+"/"+row.name, func(t *testing.T) {
				onHost(t, g, func(h *host) { test(h, row.start(h)) })
			})
		}
	}
}

// runSetup runs `meshd setup` for a client, and logs and returns the output.
func (h *host) runSetup(client string, flags []string) string {
	h.t.Helper()
	out := h.run(h.meshd, append([]string{"setup", client}, flags...)...)
	h.t.Log(out)
	return out
}

// checkID checks that the output of a pull has the id of the image.
func (h *host) checkID(img image, out string) {
	h.t.Helper()
	if id := img.Manifest.Config.Digest.Hex; !strings.Contains(out, id) {
		h.t.Fatalf("the pull of %s prints %q, want the id %s", img.ref, out, id)
	}
}

type docker struct {
	*host
	daemon *harness.Process
	flags  []string
}

// startDocker starts dockerd and its containerd as Docker's packages do, but without a network for
// containers. config is the content of daemon.json.
func startDocker(h *host, config string, flags ...string) *docker {
	h.write("/etc/docker/daemon.json", config)
	h.write("/etc/containerd/config.toml", `disabled_plugins = ["cri"]`)
	(&containerd{host: h}).launch()
	d := &docker{host: h, flags: append(flags, "--containerd", containerdSocket,
		"--bridge", "none", "--iptables=false", "--ip6tables=false", "--userland-proxy=false")}
	d.launch()
	return d
}

func (d *docker) launch() {
	d.daemon = d.start("dockerd", d.flags...)
	d.await(d.daemon, "/run/docker.sock", "docker", "version")
}

func (d *docker) restart() {
	d.stop(d.daemon)
	d.launch()
}

func (d *docker) reload() {
	before := len(d.daemon.Output())
	harness.Must(d.t, d.daemon.Cmd.Process.Signal(syscall.SIGHUP))
	d.daemon.WaitFor(d.t, "the reload", time.Minute, func() error {
		if !strings.Contains(d.daemon.Output()[before:], "Reloaded configuration") {
			return errors.New("dockerd has not logged it")
		}
		return nil
	})
}

func (d *docker) setup(flags ...string) {
	switch out := d.runSetup("docker", flags); {
	case strings.Contains(out, "restart docker"):
		d.restart()
	case strings.Contains(out, "reload docker"):
		d.reload()
	}
}

// pull also checks that Docker 29 has fetched the provenance and the signature.
func (d *docker) pull(img image) {
	d.t.Helper()
	d.run("docker", "pull", img.ref)
	if d.generation == harness.Debian {
		d.checkID(img, d.run("docker", "images", "-q", "--no-trunc"))
		return
	}
	blobs := []string{img.provenance.Encoded(), img.signature.Encoded()}
	for _, b := range img.Blobs() {
		blobs = append(blobs, b.Digest.Hex)
	}
	for _, hex := range blobs {
		if _, err := os.Stat(filepath.Join(containerdContent, "blobs/sha256", hex)); err != nil {
			d.t.Fatalf("%s with provenance %s and signature %s: %v", img.ref, img.provenance, img.signature, err)
		}
	}
}

type containerd struct {
	*host
	daemon *harness.Process
}

// startContainerd starts containerd with the config.toml that Kubernetes' manual suggests.
func startContainerd(h *host) *containerd {
	h.run("sh", "-c", "containerd config default >/etc/containerd/config.toml")
	c := &containerd{host: h}
	c.launch()
	return c
}

func (c *containerd) launch() {
	c.daemon = c.start("containerd")
	c.await(c.daemon, containerdSocket, "ctr", "version")
}

func (c *containerd) setup(flags ...string) {
	if strings.Contains(c.runSetup("containerd", flags), "restart containerd") {
		c.stop(c.daemon)
		c.launch()
	}
}

// pull pulls as a kubelet does.
func (c *containerd) pull(img image) {
	c.t.Helper()
	c.checkID(img, c.run(c.cripull, containerdSocket, img.ref))
}

type podman struct{ *host }

// installPodman writes podman's settings for a host without systemd.
func installPodman(h *host) podman {
	h.write("/etc/containers/policy.json", `{"default": [{"type": "insecureAcceptAnything"}]}`)
	h.write("/etc/containers/registries.conf", "")
	h.write("/etc/containers/containers.conf", "[engine]\ncgroup_manager = 'cgroupfs'\nevents_logger = 'none'\n")
	h.write("/etc/containers/storage.conf",
		"[storage]\ndriver = 'vfs'\nrunroot = '/run/containers/storage'\ngraphroot = '/var/lib/containers/storage'\n")
	if h.generation == harness.Current {
		// A patch of conda-forge makes podman read only the user's registries.conf.d.
		harness.Must(h.t, os.Symlink("/etc/containers", home+"/.config/containers"))
	}
	return podman{h}
}

func (p podman) setup(flags ...string) { p.runSetup("podman", flags) }

func (p podman) pull(img image) {
	p.t.Helper()
	p.checkID(img, p.run("podman", "pull", "-q", img.ref))
}
