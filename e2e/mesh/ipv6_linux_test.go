package mesh

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// ipv6Host is a host with an IPv6 address and no IPv4 address but loopback.
type ipv6Host struct {
	*testbed.Namespace
	addr string
	http *http.Client // connects from inside the host
	dir  string       // data of its meshd
}

// twoIPv6Hosts returns two hosts with a cable between them.
func twoIPv6Hosts(t *testing.T) (hosts [2]*ipv6Host) {
	t.Helper()
	if os.Geteuid() != 0 {
		harness.SkipOrFail(t, "network namespaces need root")
	}
	if _, err := os.Stat("/proc/net/if_inet6"); err != nil {
		harness.SkipOrFail(t, "this kernel has no IPv6")
	}
	for i := range hosts {
		ns, err := testbed.NewNamespace()
		harness.Must(t, err)
		t.Cleanup(ns.Close)
		hosts[i] = &ipv6Host{ns, fmt.Sprintf("fd00::%d", i+1), &http.Client{Transport: &http.Transport{DialContext: ns.DialContext}}, t.TempDir()}
		t.Cleanup(hosts[i].http.CloseIdleConnections)
	}
	harness.Must(t, hosts[0].Links.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "eth0", PeerNamespace: hosts[1].FD()}))
	for _, h := range hosts {
		eth0, err := h.Links.LinkByName("eth0")
		harness.Must(t, err)
		addr := &netlink.Addr{IPNet: &net.IPNet{IP: net.ParseIP(h.addr), Mask: net.CIDRMask(64, 128)}, Flags: unix.IFA_F_NODAD}
		harness.Must(t, h.Links.AddrAdd(eth0, addr))
		harness.Must(t, h.Links.LinkSetUp(eth0))
	}
	return hosts
}

// start starts a meshd with its default addresses and waits until it is ready.
func (h *ipv6Host) start(t *testing.T, env []string, flags ...string) *harness.Process {
	t.Helper()
	cmd := exec.Command(harness.Meshd(t), append([]string{"run", "--data-dir", h.dir, "--zone", "one"}, flags...)...)
	cmd.Env = append(os.Environ(), env...)
	var p *harness.Process
	harness.Must(t, h.Do(func() error {
		p = harness.StartProcess(t, "meshd", cmd)
		return nil
	}))
	p.WaitFor(t, "readiness", time.Minute, func() error {
		return testbed.GetJSON(t.Context(), h.http, "http://127.0.0.1:65002/readyz", nil)
	})
	return p
}

func (h *ipv6Host) status(t *testing.T) (s harness.Status, err error) {
	return s, testbed.GetJSON(t.Context(), h.http, "http://127.0.0.1:65002/v1/status", &s)
}

// companyProxy is the only way to the registry at http://registry.invalid.
type companyProxy struct {
	registry http.Handler

	mu    sync.Mutex
	asked map[string]int // requests by host
}

func (p *companyProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	p.asked[r.URL.Host]++
	p.mu.Unlock()
	if r.URL.Host != "registry.invalid" {
		http.Error(w, "no such host", http.StatusBadGateway)
		return
	}
	p.registry.ServeHTTP(w, r)
}

// Two hosts have IPv6 alone and reach the registry only through a proxy. They find each other with
// default flags, and exchange layers without the proxy.
func TestIPv6HostsBehindAProxy(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	hosts := twoIPv6Hosts(t)
	proxy := &companyProxy{registry: testbed.NewRegistry(), asked: map[string]int{}}
	direct := httptest.NewServer(proxy.registry)
	defer direct.Close()
	img, err := testbed.Push(t.Context(), strings.TrimPrefix(direct.URL, "http://"), nil, 1, 4*harness.MiB)
	harness.Must(t, err)
	through := httptest.NewUnstartedServer(proxy)
	harness.Must(t, hosts[0].Do(func() (err error) {
		through.Listener.Close()
		through.Listener, err = net.Listen("tcp", net.JoinHostPort(hosts[0].addr, "3128"))
		return err
	}))
	through.Start()
	defer through.Close()

	env := []string{"HTTP_PROXY=" + through.URL, "HTTPS_PROXY=" + through.URL, "NO_PROXY="}
	key := filepath.Join(t.TempDir(), "mesh.key")
	text, err := exec.Command(harness.Meshd(t), "key", "new").Output()
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(key, text, 0o600))
	flags := []string{"--mesh-key", key, "--registry", "docker.io=http://registry.invalid", "--bootstrap"}
	hosts[0].start(t, env, append(flags, "/ip4/192.0.2.1/tcp/65003")...)
	if advice := hosts[0].doctor(t); !strings.Contains(advice, "this host has no IPv4 connection") {
		t.Errorf("doctor does not name the IP version:\n%s", advice)
	}
	second := hosts[1].start(t, env, append(flags, "/ip6/"+hosts[0].addr+"/tcp/65003")...)
	second.WaitFor(t, "a peer", time.Minute, func() error {
		s, err := hosts[1].status(t)
		if err == nil && s.Peers.N != 1 {
			err = fmt.Errorf("%d peers", s.Peers.N)
		}
		return err
	})

	for _, h := range hosts {
		c := testbed.Client{HTTP: h.http, Mirror: "127.0.0.1:65001", Parallel: 2}
		if _, err := c.Pull(t.Context(), img); err != nil {
			t.Fatalf("%s: %v", h.addr, err)
		}
	}
	s, err := hosts[1].status(t)
	harness.Must(t, err)
	if s.BytesIn.Zone < 4*harness.MiB || s.BytesIn.Origin > 0 {
		t.Errorf("the second host got its bytes from %+v, want all from the first", s.BytesIn)
	}
	proxy.mu.Lock()
	defer proxy.mu.Unlock()
	if len(proxy.asked) != 1 || proxy.asked["registry.invalid"] == 0 {
		t.Errorf("the proxy was asked for %v, want the registry only", proxy.asked)
	}
}

// doctor returns what `meshd doctor` prints on the host. The command fails if it finds a fault.
func (h *ipv6Host) doctor(t *testing.T) string {
	t.Helper()
	var out []byte
	harness.Must(t, h.Do(func() error {
		out, _ = exec.Command(harness.Meshd(t), "doctor", "--data-dir", h.dir).CombinedOutput()
		return nil
	}))
	return string(out)
}
