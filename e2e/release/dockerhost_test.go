//go:build linux

package release

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// hubIP is the test's own address in the site.
const hubIP = "10.0.0.254"

// site is a network of Docker hosts, in which a registry of the test is Docker Hub.
type site struct {
	dist string
	ca   []byte // of Docker Hub
}

func newSite(t *testing.T, dist string, registry *harness.Registry) site {
	t.Helper()
	ip(t, "link add site address 02:00:00:00:00:fe type bridge", "address add "+hubIP+"/24 dev site", "link set site up")
	t.Cleanup(func() { ip(t, "link delete site") })

	ca, cert, key := harness.NewCertificate(t, t.TempDir(), hubIP, "registry-1.docker.io")
	pair, err := tls.LoadX509KeyPair(cert, key)
	harness.Must(t, err)
	listener, err := net.Listen("tcp", hubIP+":443")
	harness.Must(t, err)
	behind, err := url.Parse(registry.URL())
	harness.Must(t, err)
	hub := &httptest.Server{
		Listener: listener, TLS: &tls.Config{Certificates: []tls.Certificate{pair}},
		Config: &http.Server{Handler: httputil.NewSingleHostReverseProxy(behind)},
	}
	hub.StartTLS()
	t.Cleanup(hub.Close)

	s := site{dist: dist}
	s.ca, err = os.ReadFile(ca)
	harness.Must(t, err)
	return s
}

func ip(t *testing.T, commands ...string) {
	t.Helper()
	for _, command := range commands {
		_, err := harness.Run("ip", strings.Fields(command)...)
		harness.Must(t, err)
	}
}

// dockerHost is a Debian with its own address, Debian's Docker, and a user who may use sudo.
type dockerHost struct {
	debian
	name string
}

// prepareHost does what the installation scripts of the packages would have done.
const prepareHost = `
groupadd --system docker
useradd --create-home user
echo 'user ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/user
systemctl start docker
`

// bootHost starts the host with the address 10.0.0.NUMBER.
func (s site) bootHost(t *testing.T, name string, number int) dockerHost {
	t.Helper()
	address := fmt.Sprint("10.0.0.", number)
	ip(t, "netns add "+name, "link add "+name+" type veth peer name eth0 netns "+name, "link set "+name+" master site up",
		"-n "+name+" link set lo up", "-n "+name+" link set eth0 up", "-n "+name+" address add "+address+"/24 dev eth0")
	t.Cleanup(func() { ip(t, "netns delete "+name) })

	h := dockerHost{newDebian(t, "apt", "mawk", "procps", "docker.io", "sudo"), name}
	h.write(t, "etc/machine-id", fmt.Sprintf("%032x\n", number))
	h.write(t, "etc/ssl/certs/ca-certificates.crt", string(s.ca))
	// This Docker only pulls. It gets no say in the network, or in the kernel's modules.
	h.write(t, "etc/default/docker", `DOCKER_OPTS="--bridge=none --iptables=false --ip-forward=false --storage-driver=vfs"`+"\n")
	h.write(t, "etc/systemd/system/containerd.service.d/test.conf", "[Service]\nExecStartPre=\n")
	for _, file := range []string{"common-auth", "common-account", "common-password", "common-session", "common-session-noninteractive"} {
		h.write(t, filepath.Join("etc/pam.d", file), strings.Split(file, "-")[1]+" required pam_permit.so\n")
	}
	h.boot(t, s.dist, "--network", "ns:/run/netns/"+name, "--hostname", name, "--add-host", name+":"+address,
		"--add-host", "registry-1.docker.io:"+hubIP, "--cap-add", "SYS_ADMIN,NET_ADMIN,SYS_PTRACE,MKNOD")
	harness.Must(t, h.shell(prepareHost))
	return h
}

// command returns a line that the user gives to a shell. flags are for podman exec.
func (h dockerHost) command(line string, flags ...string) *exec.Cmd {
	args := append([]string{"exec", "--interactive", "--user", "user", "--workdir", "/home/user"}, flags...)
	return h.podman.command(append(args, "debian", "sh", "-c", line)...)
}

// pipe runs a line without a terminal, and gives it some input.
func (h dockerHost) pipe(t *testing.T, input, line string) (out string, err error) {
	t.Helper()
	cmd := h.command(line)
	cmd.Stdin = strings.NewReader(input)
	raw, err := cmd.CombinedOutput()
	t.Logf("%s$ %s\n%s", h.name, line, raw)
	return string(raw), err
}

// atTerminal runs a line at a terminal. Whenever the output ends with a key of answers, it types the
// value and Enter.
func (h dockerHost) atTerminal(t *testing.T, line string, answers map[string]string) (out string, err error) {
	t.Helper()
	cmd := h.command(line, "--tty")
	keyboard, err := cmd.StdinPipe()
	harness.Must(t, err)
	screen, err := cmd.StdoutPipe()
	harness.Must(t, err)
	harness.Must(t, cmd.Start())
	chunk := make([]byte, 4096)
	for err == nil {
		var n int
		n, err = screen.Read(chunk)
		out += string(chunk[:n])
		for prompt, answer := range answers {
			if n > 0 && strings.HasSuffix(out, prompt) {
				fmt.Fprint(keyboard, answer+"\r")
			}
		}
	}
	out = strings.ReplaceAll(out, "\r", "")
	t.Logf("%s$ %s\n%s", h.name, line, out)
	return out, cmd.Wait()
}

// closePort makes the host's firewall drop connections to a port, until open is called.
func (h dockerHost) closePort(t *testing.T, port int) (open func()) {
	t.Helper()
	nft := func(rules string) {
		_, err := harness.Run("ip", "netns", "exec", h.name, "nft", rules)
		harness.Must(t, err)
	}
	nft(fmt.Sprintf("table inet closed { chain in { type filter hook input priority 0; iifname eth0 tcp dport %d drop; }; }", port))
	return func() { nft("delete table inet closed") }
}
