//go:build linux

package networks

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

const (
	registryIP   = "10.9.0.254"
	registryAddr = registryIP + ":5000"
	firstHost    = "10.9.0.1:65003"
	layerSize    = 2 * harness.MiB
	patience     = time.Minute
)

// lab is a network without a way out: each host and router is a network namespace. The backbone is
// the switch "core" with 10.9.0.0/24. All switches and the registry are in one more namespace.
type lab struct {
	t        *testing.T
	switches *host
	registry *testbed.Registry
	key      string   // file of the mesh key
	names    string   // file that all hosts have as /etc/hosts
	env      []string // more environment variables for meshd
	program  string   // the meshd of the hosts that are added from now on
	cables   int
	images   uint64
}

func newLab(t *testing.T) *lab {
	t.Helper()
	t.Parallel()
	harness.SkipIfShort(t)
	if os.Geteuid() != 0 {
		harness.SkipOrFail(t, "network namespaces need root")
	}
	harness.NeedPrograms(t, "ip", "nft", "tc", "unshare")
	l := &lab{t: t, registry: testbed.NewRegistry(), key: filepath.Join(t.TempDir(), "mesh.key")}
	l.names = filepath.Join(t.TempDir(), "hosts")
	l.program = harness.Meshd(t)
	l.setNames("")
	l.switches = l.namespace("switches")
	l.addSwitch("core")
	l.switches.sh("echo 0 >/proc/sys/net/ipv4/ip_forward; ip addr add " + registryIP + "/24 dev core")
	harness.Must(t, l.switches.Do(func() error { return l.registry.Listen(registryAddr) }))
	t.Cleanup(l.registry.Close)
	text, err := exec.Command(harness.Meshd(t), "key", "new").Output()
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(l.key, text, 0o600))
	return l
}

// setNames sets what host names lead to.
func (l *lab) setNames(lines string) {
	harness.Must(l.t, os.WriteFile(l.names, []byte("127.0.0.1 localhost\n"+lines), 0o600))
}

// addSwitch adds a switch. Without an Ethernet address of its own it would change it when a cable
// is pulled.
func (l *lab) addSwitch(name string) {
	l.cables++
	l.switches.sh(fmt.Sprintf("ip link add name %s address 02:00:00:00:00:%02x type bridge; ip link set dev %[1]s up", name, l.cables))
}

// host is a network namespace, in which a meshd may run.
type host struct {
	*testbed.Namespace
	lab     *lab
	name    string
	dir     string
	cable   string       // the switch's end of eth0
	http    *http.Client // connects from inside
	program string
	flags   []string
	process *harness.Process

	resolvConf string // what meshd has as /etc/resolv.conf; "" for the machine's
}

func (l *lab) namespace(name string) *host {
	ns, err := testbed.NewNamespace()
	harness.Must(l.t, err)
	l.t.Cleanup(ns.Close)
	client := &http.Client{Transport: &http.Transport{DialContext: ns.DialContext, DisableKeepAlives: true}}
	return &host{Namespace: ns, lab: l, name: name, dir: l.t.TempDir(), http: client, program: l.program}
}

// host adds a host on the backbone.
func (l *lab) host(name, ip string) *host {
	h := l.namespace(name)
	h.cable = h.plug("eth0", ip, "core")
	return h
}

// behindNAT adds a host with a router of its own, which has the address outside on the backbone.
// forward is a rule of nftables for connections from there, or "".
func (l *lab) behindNAT(name, outside, inside, forward string) *host {
	router, h := l.host("router", outside), l.namespace(name)
	gateway := inside[:strings.LastIndex(inside, ".")] + ".1"
	l.addSwitch(name)
	router.plug("lan", gateway, name)
	router.sh("echo 1 >/proc/sys/net/ipv4/ip_forward; ip route add default via " + registryIP)
	router.nft(`table ip nat {
		chain pre { type nat hook prerouting priority -100; ` + forward + `
		}
		chain post { type nat hook postrouting priority 100; oifname "eth0" masquerade; }
		chain input { type filter hook input priority 0; iifname "eth0" drop; }
	}`)
	h.cable = h.plug("eth0", inside, name)
	h.sh("ip route add default via " + gateway)
	return h
}

// plug gives the host a network card at a switch, and returns the name of the cable's other end.
func (h *host) plug(card, ip, at string) (cable string) {
	l := h.lab
	l.cables++
	cable = fmt.Sprint("cable", l.cables)
	harness.Must(l.t, l.switches.Links.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: cable}, PeerName: card, PeerNamespace: h.FD()}))
	l.switches.sh("ip link set " + cable + " master " + at + " up")
	h.sh("ip addr add " + ip + "/24 dev " + card + "; ip link set " + card + " up")
	return cable
}

// run runs a program on the host and returns what it prints.
func (h *host) run(cmd *exec.Cmd) (out string, err error) {
	err = h.Do(func() error {
		text, err := cmd.CombinedOutput()
		out = string(text)
		return err
	})
	return out, err
}

func (h *host) sh(script string) {
	h.lab.t.Helper()
	if out, err := h.run(exec.Command("sh", "-ec", script)); err != nil {
		h.lab.t.Fatalf("%s: %s: %v: %s", h.name, script, err, out)
	}
}

func (h *host) nft(rules string) { h.sh("nft -f - <<'END'\n" + rules + "\nEND") }

// start starts meshd on the host, with the flags of the last start if none are given.
func (h *host) start(flags ...string) *host {
	t := h.lab.t
	t.Helper()
	if flags != nil {
		h.flags = flags
	}
	cmd := exec.Command("unshare", append([]string{
		"--uts", "--mount", "sh", "-ec", `echo $0 >/proc/sys/kernel/hostname; mount --bind "$1" /etc/hosts
			[ -z "$2" ] || mount --bind "$2" /etc/resolv.conf; shift 2; exec "$@"`,
		h.name, h.lab.names, h.resolvConf, h.program, "run", "--data-dir", h.dir,
		"--mesh-key", h.lab.key, "--registry", "docker.io=http://" + registryAddr,
	}, h.flags...)...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + h.dir, "MESHD_ZONE=one"}, h.lab.env...)
	harness.Must(t, h.Do(func() error {
		h.process = harness.StartProcess(t, h.name, cmd)
		return nil
	}))
	h.waitFor("the admin API", func() error { return h.get("/healthz", nil) })
	return h
}

// join starts meshd with the first host as its way into the mesh.
func (h *host) join(flags ...string) *host {
	return h.start(append(flags, "--bootstrap", firstHost)...)
}

func (h *host) waitFor(what string, done func() error) {
	h.lab.t.Helper()
	h.process.WaitFor(h.lab.t, what+" on "+h.name, patience, done)
}

func (h *host) get(path string, into any) error {
	return testbed.GetJSON(h.lab.t.Context(), h.http, "http://127.0.0.1:65002"+path, into)
}

func (h *host) status() (s harness.Status) {
	h.lab.t.Helper()
	harness.Must(h.lab.t, h.get("/v1/status", &s))
	return s
}

// sent returns how many bytes the host has sent to peers.
func (h *host) sent() int64 {
	s := h.status()
	return s.BytesOut.Zone + s.BytesOut.OtherZone
}

// peer is what the tests read of /v1/peers.
type peer struct {
	Host        string `json:"host"`
	Connected   bool   `json:"connected"`
	Unreachable bool   `json:"unreachable"`
	Via         string `json:"via"`
	DataAddr    string `json:"data_addr"`
}

// waitUntilSees waits until the host says of another one what holds wants. If it does not know
// that one, holds gets the zero value.
func (h *host) waitUntilSees(other *host, what string, holds func(peer) bool) {
	h.lab.t.Helper()
	h.waitFor(other.name+" "+what, func() error {
		var peers []peer
		var found peer
		err := h.get("/v1/peers", &peers)
		for _, p := range peers {
			if p.Host == other.name {
				found = p
			}
		}
		if err == nil && !holds(found) {
			err = fmt.Errorf("peers are %+v", peers)
		}
		return err
	})
}

func isConnected(p peer) bool    { return p.Connected }
func isDisconnected(p peer) bool { return !p.Connected }

// servesAt returns a condition: the peer is connected directly, and can be dialed at this data
// address.
func servesAt(addr string) func(peer) bool {
	return func(p peer) bool { return p.Connected && p.Via == "" && !p.Unreachable && p.DataAddr == addr }
}

// waitConnected waits until each host is connected to all others.
func waitConnected(hosts ...*host) {
	for _, h := range hosts {
		for _, other := range hosts {
			if other != h {
				h.waitUntilSees(other, "connected", isConnected)
			}
		}
	}
}

// waitUntilSays waits until a command of meshd prints all these texts on the host, and returns its
// output.
func (h *host) waitUntilSays(command string, texts ...string) (out string) {
	h.lab.t.Helper()
	h.waitFor("meshd "+command, func() error {
		out, _ = h.run(exec.Command(harness.Meshd(h.lab.t), append(strings.Fields(command), "--data-dir", h.dir)...)) // doctor fails if it finds a fault
		for _, text := range texts {
			if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
				return fmt.Errorf("%q is not in\n%s", text, out)
			}
		}
		return nil
	})
	return out
}

func (l *lab) newImage() *testbed.Image {
	l.images++
	img, err := testbed.Push(l.t.Context(), registryAddr, l.switches.http.Transport, l.images, layerSize)
	harness.Must(l.t, err)
	return img
}

func (h *host) pull(img *testbed.Image) {
	h.lab.t.Helper()
	c := testbed.Client{HTTP: h.http, Mirror: "127.0.0.1:65001", Parallel: 2}
	if _, err := c.Pull(h.lab.t.Context(), img); err != nil {
		h.lab.t.Fatalf("pull on %s: %v", h.name, err)
	}
}

// checkOneCopy has the hosts pull a new image, one after the other, of which the registry has to
// send one copy.
func (l *lab) checkOneCopy(hosts ...*host) {
	l.t.Helper()
	img := l.newImage()
	before, earlier := l.registry.BlobBytes.Load(), races(hosts...)
	for _, h := range hosts {
		h.pull(img)
	}
	l.checkSent(img, before, races(hosts...).Since(earlier))
}

// races returns the races that the hosts have run.
func races(hosts ...*host) harness.Races {
	r := harness.Races{}
	for _, h := range hosts {
		r.Add(h.status())
	}
	return r
}

// checkSent checks that the registry has sent one copy of an image since it had sent before bytes,
// apart from these races.
func (l *lab) checkSent(img *testbed.Image, before int64, races harness.Races) {
	l.t.Helper()
	if n := l.registry.BlobBytes.Load() - before; n < img.Size || n > img.Size+races.Lost(img.Size) {
		l.t.Errorf("the registry has sent %d bytes of an image of %d", n, img.Size)
	}
}
