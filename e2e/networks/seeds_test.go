//go:build linux

package networks

import (
	"os"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// The new seed knows nobody, so the hosts have to find it.
func TestHostsJoinANewSeedBehindTheName(t *testing.T) {
	t.Parallel()
	const byName = "--bootstrap=seeds.test:65003"
	for name, replace := range map[string]func(l *lab, old *host) *host{
		"another address": func(l *lab, old *host) *host {
			harness.Must(l.t, old.process.Terminate(l.t, patience))
			l.setNames("10.9.0.2 seeds.test\n")
			return l.host("new", "10.9.0.2").start("--seed", byName)
		},
		"one more address": func(l *lab, _ *host) *host {
			l.setNames("10.9.0.1 seeds.test\n10.9.0.2 seeds.test\n")
			return l.host("new", "10.9.0.2").start("--seed")
		},
		"the same address, and no goodbye": func(l *lab, h *host) *host {
			l.switches.sh("ip link set " + h.cable + " nomaster")
			h.process.Kill()
			harness.Must(l.t, os.RemoveAll(h.dir))
			h.name = "new"
			h.start()
			l.switches.sh("ip link set " + h.cable + " master core")
			return h
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.setNames("10.9.0.1 seeds.test\n")
			old := l.host("old", "10.9.0.1").start("--seed", byName)
			a, b := l.host("a", "10.9.0.11").start(byName), l.host("b", "10.9.0.12").start(byName)
			waitConnected(old, a, b)
			l.checkOneCopy(old, a, b)
			l.checkOneCopy(b, a, old)
			seed := replace(l, old)
			waitConnected(seed, a, b)
			l.checkOneCopy(a, seed, b)
		})
	}
}
