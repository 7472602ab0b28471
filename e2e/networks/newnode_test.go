//go:build linux

package networks

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// nameServer is a host that answers DNS questions, unless it is silent.
type nameServer struct {
	resolvConf string // a file that names it
	silent     atomic.Bool
}

func (l *lab) nameServer(ip, search string, names map[string]string) *nameServer {
	s := &nameServer{resolvConf: filepath.Join(l.t.TempDir(), "resolv.conf")}
	harness.Must(l.t, os.WriteFile(s.resolvConf, fmt.Appendf(nil, "nameserver %s\nsearch %s\noptions ndots:5\n", ip, search), 0o600))
	var conn net.PacketConn
	harness.Must(l.t, l.host("dns", ip).Do(func() (err error) {
		conn, err = net.ListenPacket("udp", ip+":53")
		return err
	}))
	l.t.Cleanup(func() { conn.Close() })
	go func() {
		for buf := make([]byte, 1500); ; {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			var m dnsmessage.Message
			if !s.silent.Load() && m.Unpack(buf[:n]) == nil {
				_, _ = conn.WriteTo(answerDNS(m, names), from)
			}
		}
	}()
	return s
}

func answerDNS(m dnsmessage.Message, names map[string]string) []byte {
	q := m.Questions[0]
	m.Response, m.Authoritative, m.Additionals = true, true, nil
	if ip, err := netip.ParseAddr(names[q.Name.String()]); err != nil {
		m.RCode = dnsmessage.RCodeNameError
	} else if q.Type == dnsmessage.TypeA {
		m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: ip.As4()}}}
	}
	out, _ := m.Pack()
	return out
}

// newPod returns a host whose meshd has the name server of a cluster, which is silent.
func (l *lab) newPod() (*host, *nameServer) {
	harness.NeedPrograms(l.t, "containerd", "ctr")
	cluster := l.nameServer("10.9.0.53", "cluster.test", map[string]string{"mesh.svc.cluster.test.": "10.9.0.1", "registry.svc.cluster.test.": registryIP})
	cluster.silent.Store(true)
	h := l.host("new", "10.9.0.2")
	h.resolvConf = cluster.resolvConf
	return h, cluster
}

// fetch pulls a new image of a registry with ctr. That asks meshd, and then the server at ownWay.
func (h *host) fetch(c *harness.Containerd, registry, ownWay string) {
	t := h.lab.t
	t.Helper()
	h.lab.newImage()
	dir := t.TempDir()
	harness.Must(t, os.Mkdir(dir+"/_default", 0o700))
	harness.Must(t, os.WriteFile(dir+"/_default/hosts.toml", fmt.Appendf(nil, "server = 'http://%s'\n[host.'http://127.0.0.1:65001']\n", ownWay), 0o600))
	image := registry + "/" + testbed.Repository + ":" + testbed.Tag
	if out, err := h.run(exec.Command("ctr", "-a", c.Socket(), "content", "fetch", "--hosts-dir", dir, image)); err != nil {
		t.Fatalf("%s: %v\n%s", image, err, out)
	}
}

func TestNewNodePullsBeforeTheClusterHasNames(t *testing.T) {
	l := newLab(t)
	h, cluster := l.newPod()
	own := l.nameServer("10.9.0.54", "other.test corp.test", map[string]string{"hub.corp.test.": registryIP})
	l.setNames(registryIP + " listed\n")
	first := l.host("first", "10.9.0.1").start()
	h.start("--bootstrap=dns:mesh.svc", "--host-resolv-conf", own.resolvConf,
		"--registry=a.test=http://hub:5000", "--registry=b.test=http://listed:5000", "--registry=c.test=http://registry.svc:5000")
	const nowhere = "127.0.0.1:1"
	c := harness.StartContainerd(t)
	h.fetch(c, "a.test", nowhere)
	h.fetch(c, "b.test", nowhere)

	cluster.silent.Store(false)
	waitConnected(first, h)
	h.fetch(c, "c.test", nowhere)
}

func TestRuntimeGoesItsOwnWayIfMeshdHasNone(t *testing.T) {
	l := newLab(t)
	h, _ := l.newPod()
	h.nft("table ip firewall { chain out { type filter hook output priority 0; tcp dport 443 drop; }; }")
	h.start("--registry=dropped.test=https://" + registryIP)
	c := harness.StartContainerd(t)
	for _, registry := range []string{"unresolved.test", "dropped.test"} {
		h.fetch(c, registry, registryAddr)
		h.waitFor("the reason for "+registry, func() error {
			for line := range strings.Lines(h.process.Output()) {
				if strings.Contains(line, registry) && strings.Contains(line, "meshd gets no connection") {
					return nil
				}
			}
			return fmt.Errorf("the log has\n%s", h.process.Output())
		})
	}
}

// The trusted node could download the manifest, but without a seed nobody would read the layers.
func TestRuntimeGoesItsOwnWayIfOnlyATrustedHostHasOne(t *testing.T) {
	l := newLab(t)
	harness.NeedPrograms(t, "containerd", "ctr")
	const dropped = "10.9.0.253"
	first := l.host("first", "10.9.0.1").start("--registry=a.test=http://" + registryAddr)
	h := l.host("blocked", "10.9.0.2")
	h.nft("table ip firewall { chain out { type filter hook output priority 0; ip daddr " + dropped + " drop; }; }")
	h.join("--registry=a.test=https://" + dropped)
	waitConnected(first, h)
	h.fetch(harness.StartContainerd(t), "a.test", registryAddr)
	if log := h.process.Output(); strings.Contains(log, "using cached authorization") {
		t.Errorf("the node has begun to serve an image whose layers it cannot get:\n%s", log)
	}
}

// A node with a login cannot ask whether an image is public. If it took the image for private, it would
// not look for its peers' copies, and would read a second one after the outage.
func TestNewNodeWithALoginPreheatsInAnOutage(t *testing.T) {
	c := newCloud(newLab(t))
	seed := c.host("seed", seedIP).start("--seed", c.seedLogin(harness.Password))
	img := c.push("main.test/open/app")
	preheat := func(h *host) {
		if out, err := h.run(exec.Command(harness.Meshd(t), "preheat", "--wait", "--scope=all", img.Repo, "--data-dir", h.dir)); err != nil {
			t.Fatalf("preheat on %s: %v\n%s", h.name, err, out)
		}
	}
	preheat(seed)
	c.away.Store(true)
	late := c.host("late", "10.9.0.2").join(c.seedLogin(harness.Password))
	waitConnected(seed, late)
	preheat(late)
	late.waitUntilSays("cache ls", img.Repo)
}
