//go:build linux

package networks

import (
	"strings"
	"sync"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// forgetConnections makes a firewall drop all packets of the connections that the host has now.
func (h *host) forgetConnections() {
	h.nft(`table ip forget {
		chain out { type filter hook output priority 0; tcp flags & (syn | ack) == syn ct mark set 1; }
		chain in {
			type filter hook input priority 0
			iif lo accept
			tcp flags & (syn | ack) == syn ct mark set 1
			meta l4proto tcp ct mark 1 accept
			meta l4proto tcp drop
		}
	}`)
}

// breakLink drops all packets of the host for a second and a half.
func (h *host) breakLink() {
	h.lab.switches.sh("ip link set " + h.cable + " nomaster; sleep 1.5; ip link set " + h.cable + " master core")
}

// checkNobodyGivenUp checks that no host has taken another one for dead.
func checkNobodyGivenUp(hosts ...*host) {
	for _, h := range hosts {
		if log := h.process.Output(); strings.Contains(log, "connection is dead") {
			h.lab.t.Errorf("%s has given up a host that is there:\n%s", h.name, log)
		}
	}
}

// The registry fails at the same moment, so the pull can end only by way of the seed.
func TestPullOutlastsSilentConnections(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(seed, a *host){
		"short break at the seed": func(seed, _ *host) { seed.breakLink() },
		"short break at the host": func(_, a *host) { a.breakLink() },
		"a firewall forgets":      func(seed, _ *host) { seed.forgetConnections() },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			seed, a := l.host("seed", "10.9.0.1").start("--seed"), l.host("a", "10.9.0.2").join()
			waitConnected(seed, a)
			img := l.newImage()
			seed.pull(img)
			seed.sh("tc qdisc add dev eth0 root tbf rate 8mbit burst 64k latency 20ms")

			var once sync.Once
			begun, ended := make(chan struct{}), make(chan error, 1)
			c := testbed.Client{HTTP: a.http, Mirror: "127.0.0.1:65001", Parallel: 1}
			c.Seen = func(n int) {
				if n > 1<<10 { // more than the image's configuration
					once.Do(func() { close(begun) })
				}
			}
			go func() {
				_, err := c.Pull(t.Context(), img)
				once.Do(func() { close(begun) })
				ended <- err
			}()
			<-begun
			a.nft("table ip away { chain out { type filter hook output priority 0; ip daddr " + registryIP + " tcp dport 5000 reject with tcp reset; }; }")
			fault(seed, a)
			harness.Must(t, <-ended)
			checkNobodyGivenUp(seed, a)
		})
	}
}

// Only the host behind the firewall can dial.
func TestPullAfterAFirewallHasForgottenCostsOneCopy(t *testing.T) {
	l := newLab(t)
	seed, a := l.host("seed", "10.9.0.1").start("--seed"), l.behindNAT("a", "10.9.0.101", "192.168.1.10", "").join()
	waitConnected(seed, a)
	l.checkOneCopy(seed, a) // leaves connections to the seed and the registry
	before, img := l.registry.BlobBytes.Load(), l.newImage()
	seed.pull(img)
	a.forgetConnections()
	a.pull(img)
	l.checkSent(img, before, races(a))
	checkNobodyGivenUp(a)
}
