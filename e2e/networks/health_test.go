//go:build linux

package networks

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

func TestDoctorPassesWithIPv6SwitchedOff(t *testing.T) {
	l := newLab(t)
	first, second := l.host("first", "10.9.0.1"), l.host("second", "10.9.0.2")
	second.sh("f=/proc/sys/net/ipv6/conf/all/disable_ipv6; [ ! -e $f ] || echo 1 >$f")
	waitConnected(first.start("--seed"), second.join())
	second.waitUntilSays("doctor", "ok ports listening on")
}

// waitForMetric waits until a host has a line among its metrics.
func (h *host) waitForMetric(line string) {
	h.lab.t.Helper()
	h.waitFor(line, func() error {
		resp, err := h.http.Get("http://127.0.0.1:65002/metrics")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if text, err := io.ReadAll(resp.Body); !strings.Contains(string(text), "\n"+line+"\n") {
			return fmt.Errorf("not among the metrics: %v", err)
		}
		return nil
	})
}

const allWell = "No host reports trouble."

// A zone dies, and a host of another one says goodbye. Only the zone is missed: also after a
// restart, and by a host that never knew it. One command ends that, also for a host that is off.
func TestFleetMissesALostZoneUntilItIsForgotten(t *testing.T) {
	l := newLab(t)
	seed := l.host("seed", "10.9.0.1").start("--seed")
	asker, polite := l.host("asker", "10.9.0.2").join(), l.host("polite", "10.9.0.3").join()
	west := []*host{l.host("west1", "10.9.0.4").join("--zone=west"), l.host("west2", "10.9.0.5").join("--zone=west")}
	waitConnected(seed, asker, polite, west[0], west[1])
	for _, h := range []*host{seed, asker} {
		h.waitUntilSays("fleet", "5 of 5 hosts answered", allWell)
	}

	for _, h := range west {
		h.process.Kill()
	}
	asker.process.WaitFor(t, "the end of the zone's membership", 3*patience, func() error { // gossip takes up to 105 s
		var s struct{ Lost int }
		if err := asker.get("/v1/status", &s); err != nil || s.Lost != 2 {
			return fmt.Errorf("%d hosts are lost: %v", s.Lost, err)
		}
		return nil
	})
	lost := []string{"west1 west - 0 B lost, last seen", "west2 west - 0 B lost, last seen"}
	asker.waitUntilSays("fleet", append(lost, "3 of 5 hosts answered")...)
	harness.Must(t, polite.process.Terminate(t, patience))
	asker.waitUntilSays("fleet", append(lost, "2 of 4 hosts answered")...)
	seed.waitForMetric("meshd_members_lost 2")

	harness.Must(t, asker.process.Terminate(t, patience))
	asker.start().waitForMetric("meshd_members_lost 2")
	late := l.host("late", "10.9.0.6").join()
	late.waitUntilSays("fleet", append(lost, "3 of 5 hosts answered")...)

	harness.Must(t, asker.process.Terminate(t, patience))
	late.waitUntilSays("fleet --forget seed", "names no lost host")
	late.waitUntilSays("fleet --forget zone=west", "Forgot west1", "Forgot west2")
	seed.waitForMetric("meshd_members_lost 0")
	asker.start().waitUntilSays("fleet", "3 of 3 hosts answered", allWell)
	asker.waitForMetric("meshd_members_lost 0")
}

func TestFleetNamesASeedThatIsCutOffOrStopped(t *testing.T) {
	l := newLab(t)
	seed, a := l.host("seed", "10.9.0.1").start("--seed"), l.host("a", "10.9.0.2").join()
	waitConnected(seed, a)
	l.checkOneCopy(a)
	a.waitUntilSays("fleet", allWell)

	seed.nft("table inet f { chain o { type filter hook output priority 0; tcp dport 5000 drop; }; }")
	a.pull(l.newImage())
	a.waitUntilSays("fleet", "the seed cannot read from docker.io: no answer")
	seed.waitForMetric("meshd_seed_failing_registries 1")

	seed.nft("delete table inet f") // no pull follows
	a.waitUntilSays("fleet", allWell)
	seed.waitForMetric("meshd_seed_failing_registries 0")

	harness.Must(t, seed.process.Terminate(t, patience))
	a.waitUntilSays("fleet", "the seed has stopped")
}
