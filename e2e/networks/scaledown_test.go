//go:build linux

package networks

import (
	"fmt"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Two zones lose their only host. One of the hosts says goodbye, as when an autoscaler removes it.
func TestOnlyHostsWithoutGoodbyeCountAsASplit(t *testing.T) {
	l := newLab(t)
	a, b := l.host("a", "10.9.0.1").start("--seed"), l.host("b", "10.9.0.2").join()
	polite, killed := l.host("polite", "10.9.0.3").join("--zone=drained"), l.host("killed", "10.9.0.4").join("--zone=cut")
	waitConnected(a, b, polite, killed)
	l.checkOneCopy(a, b, polite, killed)
	a.waitUntilSays("doctor", "3 connected")

	harness.Must(t, polite.process.Terminate(t, patience))
	a.waitFor("a quiet doctor", func() error {
		if said := a.waitUntilSays("doctor", "2 connected of 2 known"); strings.Contains(said, "may be split") {
			return fmt.Errorf("doctor says\n%s", said)
		}
		return nil
	})
	killed.process.Kill()
	a.waitUntilSays("doctor", "the mesh may be split: no host answers in zone cut")
}
