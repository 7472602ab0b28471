//go:build linux

package networks

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

func TestHostsBehindNATShareThroughOneThatBothReach(t *testing.T) {
	l := newLab(t)
	centre := l.host("centre", "10.9.0.1").start()
	// Both have the same address, so each reaches itself where the other says that it is.
	a := l.behindNAT("a", "10.9.0.101", "192.168.1.10", "").join()
	b := l.behindNAT("b", "10.9.0.102", "192.168.1.10", "").join()
	waitConnected(centre, a, b)
	centre.waitUntilSees(a, "unreachable", func(p peer) bool { return p.Unreachable && p.Via == "" })
	b.waitUntilSees(a, "unreachable and forwarded", func(p peer) bool { return p.Unreachable && p.Via == "centre" })
	l.checkOneCopy(a, b)
	l.checkOneCopy(b, centre)
	img := l.newImage()
	centre.pull(img)
	a.pull(img)
	before := a.sent()
	b.pull(img)
	if n := a.sent() - before; n > 0 {
		t.Errorf("a has sent %d bytes through centre, which has them too", n)
	}

	a.waitUntilSays("doctor", "this host is behind NAT", "10.9.0.101", "through centre")
	if out := centre.waitUntilSays("doctor", "behind NAT: a"); strings.Contains(out, "firewall first") {
		t.Errorf("doctor blames the host that can be reached:\n%s", out)
	}
}

// Both can be dialed by the hub, so neither says that it is unreachable.
func TestSpokesShareThroughTheHub(t *testing.T) {
	l := newLab(t)
	hub, a, b := l.host("hub", "10.9.0.1").start(), l.host("a", "10.9.0.2"), l.host("b", "10.9.0.3")
	a.nft("table ip cut { chain input { type filter hook input priority 0; ip saddr 10.9.0.3 drop; }; }")
	waitConnected(hub, a.join("--data-plaintext"), b.join("--data-plaintext"))
	l.checkOneCopy(a, b)

	a.sh("nft delete table ip cut")
	a.waitUntilSees(b, "connected directly", servesAt("10.9.0.3:65004"))
}

func TestSeedBehindAFirewallServes(t *testing.T) {
	l := newLab(t)
	a, b, seed := l.host("a", "10.9.0.1").start(), l.host("b", "10.9.0.2").join(), l.host("seed", "10.9.0.3")
	seed.nft("table inet closed { chain input { type filter hook input priority 0; policy drop; iif lo accept; ct state established,related accept; }; }")
	waitConnected(a, b, seed.join("--seed"))
	for _, h := range []*host{a, b} {
		h.waitUntilSees(seed, "unreachable", func(p peer) bool { return p.Unreachable && p.Via == "" })
	}
	l.checkOneCopy(seed, a, b)
	l.checkOneCopy(a, b)
	seed.waitUntilSays("doctor", "TCP ports 65003 and 65004 of this host closed", "in the firewall of this host")
}

func TestContainersWithPublishedPortsConnectDirectly(t *testing.T) {
	l := newLab(t)
	const inside, same = "172.17.0.2", `iifname "eth0" tcp dport { 65003, 65004 } dnat to 172.17.0.2`
	const other = `iifname "eth0" tcp dport 7003 dnat to 172.17.0.2:65003; iifname "eth0" tcp dport 7004 dnat to 172.17.0.2:65004`
	a := l.behindNAT("a", "10.9.0.1", inside, same).start()
	b := l.behindNAT("b", "10.9.0.2", inside, same).join()
	c := l.behindNAT("c", "10.9.0.3", inside, other).join("--advertise-addr", "10.9.0.3:7003", "--advertise-data-port", "7004")
	for giver, addr := range map[*host]string{a: "10.9.0.1:65004", b: "10.9.0.2:65004", c: "10.9.0.3:7004"} {
		for _, h := range []*host{a, b, c} {
			if h != giver {
				h.waitUntilSees(giver, "at "+addr, servesAt(addr))
			}
		}
	}
	l.checkOneCopy(c, b, a)
	if out := b.waitUntilSays("doctor", "at 10.9.0.2 (published ports"); strings.Contains(out, "closed") {
		t.Errorf("doctor calls published ports closed:\n%s", out)
	}
}

func TestPiecesTakeTheNetworkOfBootstrap(t *testing.T) {
	l := newLab(t)
	l.addSwitch("slow")
	hosts := make(map[string]*host)
	for _, n := range []string{"1", "2", "3"} {
		hosts[n] = l.host("h"+n, "10.9.0."+n)
		hosts[n].plug("eth1", "10.1.0."+n, "slow")
	}
	// These two get their control connection over the other network.
	hosts["3"].nft("table ip cut { chain input { type filter hook input priority 0; ip saddr 10.9.0.2 tcp dport 65003 drop; ip saddr 10.9.0.2 tcp sport 65003 drop; }; }")
	hosts["1"].start()
	hosts["2"].join()
	hosts["3"].join()
	for n, giver := range hosts {
		for _, h := range hosts {
			if h != giver {
				h.waitUntilSees(giver, "in the first network", servesAt("10.9.0."+n+":65004"))
			}
		}
	}
	l.checkOneCopy(hosts["2"], hosts["3"], hosts["1"])
	hosts["2"].waitUntilSays("doctor", "exchanges pieces over 10.9.0.2;")
}

func TestHostWithANewAddressStaysInTheMesh(t *testing.T) {
	l := newLab(t)
	a, mover := l.host("a", "10.9.0.1").start(), l.host("mover", "10.9.0.2").join()
	waitConnected(a, mover)
	l.checkOneCopy(a, mover) // leaves connections for pieces
	mover.sh("ip addr del 10.9.0.2/24 dev eth0; ip addr add 10.9.0.77/24 dev eth0")
	a.waitUntilSees(mover, "at its new address", servesAt("10.9.0.77:65004"))
	waitConnected(a, mover)
	l.checkOneCopy(a, mover)
	l.checkOneCopy(mover, a)
	mover.waitUntilSays("doctor", "the address of this host has changed")
}

func TestVanishedHostIsGivenUpAndNamed(t *testing.T) {
	l := newLab(t)
	a, b, gone := l.host("a", "10.9.0.1").start(), l.host("b", "10.9.0.2").join(), l.host("gone", "10.9.0.3").join()
	waitConnected(a, b, gone)
	l.switches.sh("ip link set " + gone.cable + " nomaster")
	a.pull(l.newImage())
	a.waitUntilSees(gone, "disconnected", isDisconnected)
	if log := a.process.Output(); !strings.Contains(log, "connection is dead") {
		t.Errorf("only the keep-alive has ended the connection:\n%s", log)
	}
	a.waitUntilSays("doctor", "no answer any more from gone")
	l.checkOneCopy(a, b)
}

// The kernel of the host still acknowledges everything.
func TestHangingProcessIsGivenUpUntilItAnswers(t *testing.T) {
	l := newLab(t)
	a, hangs := l.host("a", "10.9.0.1").start(), l.host("hangs", "10.9.0.2").join()
	waitConnected(a, hangs)
	harness.Must(t, hangs.process.Cmd.Process.Signal(syscall.SIGSTOP))
	a.pull(l.newImage())
	a.waitUntilSees(hangs, "disconnected", isDisconnected)
	if log := a.process.Output(); strings.Contains(log, "connection is dead") {
		t.Errorf("a host whose kernel answers was taken for dead:\n%s", log)
	}
	harness.Must(t, hangs.process.Cmd.Process.Signal(syscall.SIGCONT))
	waitConnected(a, hangs)
}

// The host of --bootstrap is gone, and all others restart while the link is down.
func TestSplitMeshHeals(t *testing.T) {
	l := newLab(t)
	first := l.host("first", "10.9.0.1").start("--zone", "east")
	east := []*host{l.host("east1", "10.9.0.11").join("--zone", "east"), l.host("east2", "10.9.0.12").join("--zone", "east")}
	west := []*host{l.host("west1", "10.9.0.21").join("--zone", "west"), l.host("west2", "10.9.0.22").join("--zone", "west")}
	all := []*host{east[0], east[1], west[0], west[1]}
	waitConnected(all...)
	west[0].waitFor("the file of peers", func() error {
		text, err := os.ReadFile(filepath.Join(west[0].dir, "peers"))
		if err == nil && !strings.Contains(string(text), "east1") {
			err = fmt.Errorf("it has %q", text)
		}
		return err
	})
	first.process.Kill()
	for _, h := range west {
		h.nft("table ip cut { chain input { type filter hook input priority 0; ip saddr 10.9.0.0/28 drop; }; }")
	}
	west[0].waitUntilSays("peers", "east1") // pings them
	west[0].waitUntilSees(east[0], "disconnected", isDisconnected)
	for _, h := range all {
		harness.Must(t, h.process.Terminate(t, patience))
	}
	for _, h := range all {
		h.start()
	}
	waitConnected(east...)
	waitConnected(west...)
	west[0].waitUntilSays("doctor", "no host answers in zone east")

	for _, h := range west {
		h.sh("nft delete table ip cut")
	}
	waitConnected(all...)
	l.checkOneCopy(east[0], west[0])
}
