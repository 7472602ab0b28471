//go:build linux

package hosts

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	home   = "/run/home"
	binDir = "/run/bin"
	caDir  = "/usr/local/share/ca-certificates"
)

// settingsDirs are the folders that setup may change. They are empty on a new machine.
var settingsDirs = []string{
	"/etc/docker", "/etc/containerd", "/etc/containers", "/etc/meshd", "/etc/systemd/system", caDir,
}

// machine has a network, /etc, /run and /var/lib of its own.
type machine struct {
	*site
	ip       string
	pid      string   // of the process that holds the namespaces
	shellEnv []string // what the user's shell has, and services lack
	services map[string]*service
	runtime  runtime
}

// boot hides the real machine's sockets, settings and data. Its arguments are more folders to hide.
const boot = `
empty() { for dir; do mkdir -p $dir; mount -n -t tmpfs -o mode=755 tmpfs $dir; done; }
empty /run /dev/shm /var/lib /usr/local/share
mkdir /run/upper /run/work
mount -n -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work overlay /etc
empty /etc/ssl/certs /etc/ca-certificates "$@"
rm -f /etc/hosts /etc/resolv.conf # they may be links out of /etc
echo booted
exec sleep infinity`

// newMachine starts a machine without a runtime and without meshd.
func (s *site) newMachine() *machine {
	s.machines++
	args := append([]string{"--net", "--mount", "sh", "-ec", boot, "sh"}, settingsDirs...)
	p := harness.StartProcess(s.t, "boot", exec.Command("unshare", args...))
	awaitLog(s.t, p, 0, "booted")
	m := &machine{
		site: s, ip: fmt.Sprintf("%s.%d", lan, s.machines), pid: fmt.Sprint(p.Cmd.Process.Pid),
		services: map[string]*service{},
	}
	m.connect()
	m.installCAs()
	m.installSystemctl()
	if s.nerdctl != "" {
		m.run("ln -s %s %s", s.nerdctl, binDir)
	}
	if s.host.sudo {
		m.addAnn()
	}
	return m
}

func (m *machine) connect() {
	m.site.run("ip link add veth$1 up master lan type veth peer name eth0 netns $1", m.pid)
	m.run("ip link set lo up; ip link set eth0 up; ip address add %s/24 dev eth0", m.ip)
	if !m.host.behindProxy() {
		m.run("for ip in %s %s; do ip route add $ip via %s; done", registryIP, hubIP, gatewayIP)
	}
	names := "127.0.0.1 localhost\n"
	for name, ip := range addresses {
		names += ip + " " + name + "\n"
	}
	m.write("/etc/hosts", names)
	m.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
}

// installCAs fills the system's store so that update-ca-certificates would give the same result.
func (m *machine) installCAs() {
	m.write("/etc/ca-certificates.conf", "")
	m.write(caDir+"/hub.crt", m.registry.hubCA)
	if m.host.trust == systemCA {
		m.write(caDir+"/company.crt", m.registry.companyCA)
	}
	m.run("cat %s/* >/etc/ssl/certs/ca-certificates.crt", caDir)
}

// command returns a shell command on the machine. It has none of the test's environment.
func (m *machine) command(line string, env []string) *exec.Cmd {
	cmd := exec.Command("nsenter", "--target", m.pid, "--net", "--mount", "sh", "-ec", line)
	cmd.Env = append([]string{"PATH=" + m.path, "HOME=" + home}, env...)
	return cmd
}

// try runs a line in root's shell, and returns what it prints.
func (m *machine) try(format string, args ...any) (string, error) {
	line := fmt.Sprintf(format, args...)
	cmd := m.command(line, m.shellEnv)
	cmd.WaitDelay = time.Minute
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s on %s: %w\n%s", line, m.ip, err, out)
	}
	return string(out), err
}

// run is try for a line that has to succeed.
func (m *machine) run(format string, args ...any) string {
	m.t.Helper()
	out, err := m.try(format, args...)
	harness.Must(m.t, err)
	return out
}

// file returns the path at which the test finds a file of the machine.
func (m *machine) file(path string) string { return "/proc/" + m.pid + "/root" + path }

func (m *machine) write(path, text string) {
	m.t.Helper()
	harness.Must(m.t, errors.Join(
		os.MkdirAll(filepath.Dir(m.file(path)), 0o755),
		os.WriteFile(m.file(path), []byte(text), 0o644)))
}

// settings lists everything in settingsDirs and annsSettings, with its mode, owner and digest.
// Of a drop-in folder such as certs.d only the entries count, because an empty one has no effect.
func (m *machine) settings() (all []string) {
	m.t.Helper()
	dirs := settingsDirs
	if m.host.rootless {
		dirs = append([]string{annsSettings}, dirs...)
	}
	for _, dir := range dirs {
		harness.Must(m.t, filepath.Walk(m.file(dir), func(path string, info fs.FileInfo, err error) error {
			if err != nil || info.IsDir() && filepath.Ext(path) == ".d" {
				return err
			}
			var data []byte
			if info.Mode().IsRegular() {
				data, err = os.ReadFile(path)
			}
			name := strings.TrimPrefix(path, m.file(""))
			owner := info.Sys().(*syscall.Stat_t).Uid
			all = append(all, fmt.Sprintf("%s %v %d %.6x", name, info.Mode(), owner, sha256.Sum256(data)))
			return err
		}))
	}
	return all
}
