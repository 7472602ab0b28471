package netsim

import "testing"

// New seeds first measure how far the registry is. After an earlier pull they know it. Only the last
// pull is counted, and only it has the fault.
func TestNodesKeepWhatEarlierPullsHaveShown(t *testing.T) {
	const fleet = `
zones: [{name: office, hosts: 2, seeds: 1}, {name: site, hosts: 2, seeds: 1}]
origin: {zone: "", egress: 2Gbit/s, rtt: 40ms}
layers: [{size: 8MB, count: 4}]
`
	fresh := mustRun(t, fleet, Options{})
	r := mustRun(t, fleet+"earlier_pulls: 2\nlimit: 1m\nfaults: [{at: 100ms, kill_hosts: 1}]", Options{})
	if r.FirstByteS >= fresh.FirstByteS || r.OriginCopies != 1 || r.Killed != 1 {
		t.Errorf("first byte after %v s, %v copies, %d hosts killed; want less than %v, 1, 1", r.FirstByteS, r.OriginCopies, r.Killed, fresh.FirstByteS)
	}
}
