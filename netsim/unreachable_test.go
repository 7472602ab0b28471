package netsim

import (
	"strings"
	"testing"

	"github.com/meshd-project/meshd/netsim/spec"
)

// The only node that can be reached is in another zone, so what two hosts exchange goes there and
// back.
func TestBytesBetweenUnreachableHostsPassAThirdNode(t *testing.T) {
	const text = `
zones: [{name: a, hosts: 2, unreachable: SHARE}, {name: b, seeds: 1}]
origin: {down: true}
warm: [{share: 50%}]
layers: [{size: 8MiB}]
`
	for share, forwarded := range map[string]bool{"50%": false, "100%": true} {
		r := mustRun(t, strings.Replace(text, "SHARE", share, 1), Options{})
		if r.Completed != 2 || (r.IntoZone["a"] >= 1) != forwarded {
			t.Errorf("%s unreachable: %d hosts are done, copies into zones: %v", share, r.Completed, r.IntoZone)
		}
	}
}

func TestUnreachableHostCostsOneRoundTrip(t *testing.T) {
	w := testWorld(t, "zones: [{name: a, hosts: 2}, {name: b, hosts: 1, unreachable: 100%}]\nlayers: [{size: 1MB}]\n")
	if !w.Topo.Member(0, 2).Unreachable || w.Topo.Member(2, 0).Unreachable {
		t.Error("the cores are not told who can be reached")
	}
	there, back := w.hosts[0].dialWait(2, 0), w.hosts[2].dialWait(0, 0)
	if there-back != w.Topo.RTT(0, 2) {
		t.Errorf("%v to the unreachable host, %v from it", there, back)
	}
}

func TestUnreachableHostsOutliveTheirForwarder(t *testing.T) {
	r := mustRun(t, `
zones: [{name: a, hosts: 6, seeds: 1, unreachable: 80%}]
layers: [{size: 64MiB}]
faults: [{at: 300ms, kill_seeds: 1}]
`, Options{})
	if r.Completed != 6 {
		t.Errorf("%d hosts are done", r.Completed)
	}
}

func TestSomeNodeMustBeReachable(t *testing.T) {
	_, err := spec.Parse("x.yaml", []byte("name: x\nzones: [{name: a, hosts: 2, unreachable: 100%}]\nlayers: [{size: 1MB}]\n"))
	if err == nil || !strings.Contains(err.Error(), "zones[0].unreachable") {
		t.Errorf("error = %v", err)
	}
}
