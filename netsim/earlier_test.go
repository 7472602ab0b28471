package netsim

import "testing"

// New nodes do not know that the site is thin, so it reads a part and the office waits for that.
// After an earlier pull they know it. Only the last pull is counted, and only it has the fault.
func TestNodesKeepWhatEarlierPullsHaveShown(t *testing.T) {
	const fleet = `
zones: [{name: office, hosts: 2, seeds: 1}, {name: site, hosts: 2, seeds: 1, in: 50Mbit/s, out: 10Mbit/s}]
origin: {zone: "", egress: 2Gbit/s, rtt: 40ms}
layers: [{size: 8MB, count: 4}]
`
	outOfSite := func(r *Result) int64 {
		for _, l := range r.Links {
			if l.Name == "out of site" {
				return l.Bytes
			}
		}
		return 0
	}
	if n := outOfSite(mustRun(t, fleet, Options{})); n == 0 {
		t.Error("nothing has left a site of new nodes")
	}
	r := mustRun(t, fleet+"earlier_pulls: 2\nlimit: 1m\nfaults: [{at: 500ms, kill_hosts: 1}]", Options{})
	if n := outOfSite(r); n != 0 || r.OriginCopies > 1.01 || r.Killed != 1 {
		t.Errorf("%d bytes have left the site, the registry sent %v copies, %d hosts were killed; want 0, 1 and probes, 1", n, r.OriginCopies, r.Killed)
	}
}
