package netsim

import "testing"

// On links on which a piece takes half a second, hosts do not lose patience with each other: hardly
// a byte comes twice, and each leaves the registry once.
func TestThinLinksWasteNothing(t *testing.T) {
	runs, err := Find("lab-3x7-25mbit")
	if err != nil {
		t.Fatal(err)
	}
	r, err := runs[0].Slower(3).Run(t.Context(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if r.Duplicates > 0.01 || r.OriginCopies != 1 || r.Completed != 18 {
		t.Errorf("%.1f %% came twice, %.3f copies left the registry, %d hosts are done", 100*r.Duplicates, r.OriginCopies, r.Completed)
	}
}

// The seed's uploads to the thin sites take seconds each. The wide site needs 1.9 s for the image.
func TestThinSitesDoNotHoldUpWideOne(t *testing.T) {
	r := mustRun(t, `
seed: 2
zones:
  - {name: home, hosts: 0, seeds: 1}
  - {name: thin, count: 4, hosts: 2, in: 10Mbit/s, out: 10Mbit/s}
  - {name: wide, hosts: 2, in: 200Mbit/s, out: 200Mbit/s}
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
wan: {rtt: 70ms}
origin: {zone: home, egress: 10Gbit/s, rtt: 1ms}
layers: [{size: 8MB, count: 6}]`, Options{})
	if wide := r.Hosts[len(r.Hosts)-1]; wide.Name != "wide-2" || wide.State != "done" || wide.Took > 2.6 {
		t.Errorf("%s is %s after %.2f s, want wide-2 done within 2.6 s", wide.Name, wide.State, wide.Took)
	}
}
