//go:build linux

package runtimes

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
)

// network is the prefix of the addresses of registries. They are on the loopback device of the
// test, but outside 127.0.0.0/8, where docker takes every registry for insecure.
const network = "10.9.0"

// host is a machine on which nothing is configured yet, and which has no egress.
type host struct {
	t              *testing.T
	generation     harness.Generation
	meshd, cripull string // paths of the programs
	hub            *hub
}

// onHost runs test in a new process, on a host with the runtimes of a generation.
func onHost(t *testing.T, g harness.Generation, test func(*host)) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "docker-registry", "ip", "runc")
	if os.Geteuid() != 0 {
		harness.SkipOrFail(t, "namespaces need root")
	}
	for _, name := range []string{"dockerd", "docker", "containerd", "ctr", "podman"} {
		g.Program(t, name)
	}
	h := &host{t: t, generation: g, meshd: harness.Meshd(t), cripull: harness.Tool(t, "./cripull")}
	if !harness.Isolated(t, 15*time.Minute, unix.CLONE_NEWPID, func() {}) {
		return
	}
	h.mountPrivateDirs()
	h.resetEnvironment()
	h.run("ip", "link", "set", "lo", "up")
	h.run("ip", "address", "add", network+".1/24", "dev", "lo")
	h.hub = startHub(h)
	test(h)
}

// mountPrivateDirs hides the machine's sockets, and the settings and data of its runtimes.
func (h *host) mountPrivateDirs() {
	mount := func(kind, dir, options string) {
		harness.Must(h.t, os.MkdirAll(dir, 0o755))
		harness.Must(h.t, unix.Mount(kind, dir, kind, 0, options))
	}
	mount("tmpfs", "/run", "mode=755")
	mount("tmpfs", "/dev/shm", "") // has podman's locks
	for _, dir := range []string{"/etc", "/var/lib"} {
		upper, work := "/run/upper"+dir, "/run/work"+dir
		h.run("mkdir", "-p", upper, work)
		mount("overlay", dir, fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", dir, upper, work))
		for _, name := range []string{"docker", "containerd", "containers", "meshd"} {
			mount("tmpfs", filepath.Join(dir, name), "mode=755")
		}
	}
}

const home = "/run/home"

// resetEnvironment drops variables such as DOCKER_HOST and HTTPS_PROXY. No other test runs in this
// process.
func (h *host) resetEnvironment() {
	env := map[string]string{"PATH": h.generation.SearchPath(h.t), "HOME": home, "SSL_CERT_FILE": hubCA}
	for _, name := range []string{"TMPDIR", "MESHD_BIN", "MESHD_REQUIRE_ALL", "MESHD_E2E_BUILT", harness.LogsEnv} {
		env[name] = os.Getenv(name)
	}
	os.Clearenv()
	for name, value := range env {
		harness.Must(h.t, os.Setenv(name, value))
	}
	harness.Must(h.t, os.MkdirAll(home+"/.config", 0o700))
}

// run runs a command that has to succeed, and returns what it prints.
func (h *host) run(name string, args ...string) string {
	h.t.Helper()
	out, err := harness.Run(name, args...)
	harness.Must(h.t, err)
	return out
}

// start starts a daemon.
func (h *host) start(name string, args ...string) *harness.Process {
	h.t.Helper()
	return harness.StartProcess(h.t, filepath.Base(name), exec.Command(name, args...))
}

// await waits until a daemon listens on its socket and has responded to a command.
func (h *host) await(p *harness.Process, socket, name string, args ...string) {
	h.t.Helper()
	p.WaitForSocket(h.t, socket)
	h.run(name, args...)
}

// stop stops a daemon as systemd would.
func (h *host) stop(p *harness.Process) {
	h.t.Helper()
	harness.Must(h.t, p.Terminate(h.t, time.Minute))
}

func (h *host) write(path, text string) {
	h.t.Helper()
	harness.Must(h.t, os.WriteFile(path, []byte(text), 0o644))
}

// settings returns the mode and digest of everything in the runtimes' folders in /etc, by path.
// Of a drop-in folder such as certs.d only the entries count, because an empty one has no effect.
func (h *host) settings() map[string]string {
	h.t.Helper()
	all := map[string]string{}
	for _, dir := range []string{"/etc/docker", "/etc/containerd", "/etc/containers"} {
		harness.Must(h.t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			if err != nil || info.IsDir() && filepath.Ext(path) == ".d" {
				return err
			}
			var data []byte
			if !info.IsDir() {
				data, err = os.ReadFile(path)
			}
			all[path] = fmt.Sprintf("%v %x", info.Mode(), sha256.Sum256(data))
			return err
		}))
	}
	return all
}
