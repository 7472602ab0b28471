package netsim

import (
	"fmt"
	"testing"

	"github.com/meshd-project/meshd/netsim/report"
)

// On links on which a piece takes half a second, hosts do not lose patience with each other: hardly
// a byte comes twice, and the registry sends one copy and a piece for each zone.
func TestThinLinksWasteNothing(t *testing.T) {
	runs, err := Find("lab-3x7-25mbit")
	if err != nil {
		t.Fatal(err)
	}
	r, err := Run(t.Context(), runs[0].Slower(3), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if r.Duplicates > 0.01 || r.OriginCopies > 1+3.0/128 || r.Completed != 18 {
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

// The head office could read the image in 2.2 s, and the shop in 10 s.
func TestWideSiteWaitsForThinOnesOnlyIfToldTo(t *testing.T) {
	runs, err := Find("wide-and-thin-sites")
	if err != nil {
		t.Fatal(err)
	}
	s := runs[0]
	r, err := Run(t.Context(), s, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if took := slowest(t, r, "hq"); took > 4 {
		t.Errorf("the head office needs %.1f s", took)
	}
	s.Swarm = map[string]string{"wait_for_peers": "true"}
	r, err = Run(t.Context(), s, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if r.OriginCopies > 1.02 {
		t.Errorf("with wait_for_peers the registry sends %.3f copies", r.OriginCopies)
	}
}

// slowest returns the longest pull in a zone, in seconds.
func slowest(t *testing.T, r *report.Result, zone string) (took float64) {
	t.Helper()
	for _, h := range r.Hosts {
		if h.State != "done" {
			t.Errorf("%s is %s", h.Name, h.State)
		}
		if h.Zone == zone {
			took = max(took, h.Took)
		}
	}
	return took
}

// New nodes of all zones share the reading of a cloud. The head office soon has all but the few pieces
// that a site sends at 10 Mbit/s. It wins a race for those: directly it would need 0.8 s.
func TestWideZoneRacesForLastPiecesOfThinOne(t *testing.T) {
	r := mustRun(t, `
seed: 120291
zones:
  - {name: a, hosts: 7, seeds: 1, in: 10Gbit/s, out: 10Gbit/s, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, hosts: 3, seeds: 1, in: 100Mbit/s, out: 100Mbit/s}
  - {name: c, hosts: 2, seeds: 1, in: 50Mbit/s, out: 10Mbit/s}
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
wan: {pairs: [{a: a, b: b, rtt: 61ms}, {a: a, b: c, rtt: 43ms}, {a: b, b: c, rtt: 56ms}]}
origin: {zone: "", egress: 10Gbit/s, rtt: 10ms, per_connection: 400Mbit/s}
layers: [{size: 3600kB}, {size: 20kB}, {size: 34250kB}, {size: 9254kB}, {size: 15171kB}]
pull: {parallel: 3}`, Options{})
	if took := slowest(t, r, "a"); took > 7 || r.OriginCopies > 1.3 {
		t.Errorf("zone a needs %.2f s, and the registry sends %.3f copies", took, r.OriginCopies)
	}
}

// The only host of a far zone that has the image has a link of 100 Mbit/s, over which the image takes
// 13 s. The next host there finds out that the registry is quicker.
func TestHostDoesNotWaitForThinNeighbour(t *testing.T) {
	r := mustRun(t, `
seed: 120986
zones:
  - {name: a, hosts: 1, seeds: 2, in: 1Gbit/s, out: 1Gbit/s}
  - {name: b, hosts: 2, in: 10Gbit/s, out: 10Gbit/s, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
wan: {rtt: 62ms}
origin: {zone: a, egress: 10Gbit/s, rtt: 1ms}
layers: [{size: 78MB}, {size: 85500kB}]
arrivals: [{kind: rolling, over: 30s}]`, Options{})
	if last := r.Hosts[len(r.Hosts)-1]; last.Name != "b-2" || last.State != "done" || last.Took > 6 {
		t.Errorf("%s is %s after %.2f s, want b-2 done within 6 s", last.Name, last.State, last.Took)
	}
}

// Some clients give up after 10 s without a byte.
func TestClientsOfManyThinSitesKeepGettingBytes(t *testing.T) {
	r := mustRun(t, `
zones:
  - {name: hq, hosts: 2, seeds: 2, in: 20Mbit/s, out: 20Mbit/s}
  - {name: s, count: 6, hosts: 2, in: 5Mbit/s, out: 5Mbit/s}
host: {up: 1Gbit/s, down: 1Gbit/s}
origin: {zone: hq, egress: 10Gbit/s, rtt: 1ms}
layers: [{size: 30MB}]`, Options{})
	if r.LongestWaitS >= 10 {
		t.Errorf("a client waits %.1f s for a byte", r.LongestWaitS)
	}
}

// The zones wait for the registry and not for each other, so further copies would not help.
func TestLimitsAtTheRegistryCostHardlyACopy(t *testing.T) {
	for name, limit := range map[string]string{
		"each connection": "origin: {zone: '', rtt: 40ms, egress: 4Gbit/s, per_connection: 2MB/s}\nzones: [{name: z, count: 3, hosts: 4}]",
		"each host":       "origin: {zone: '', rtt: 40ms, egress: 4Gbit/s}\nzones: [{name: z, count: 3, hosts: 4, limits: {origin: 2MB/s}}]",
	} {
		t.Run(name, func(t *testing.T) {
			r := mustRun(t, limit+`
host: {up: 1Gbit/s, down: 1Gbit/s}
wan: {rtt: 40ms, in: 1Gbit/s, out: 1Gbit/s}
layers: [{size: 100MB}, {size: 30MB}, {size: 10MB, count: 2}]
pull: {manifest: true}`, Options{})
			if r.OriginCopies > 1.15 || r.Completed != 12 {
				t.Errorf("%.2f copies left the registry, %d hosts are done", r.OriginCopies, r.Completed)
			}
		})
	}
}

// Every part that is delegated slows all other requests down.
func TestDelegatingAtAWeakRegistryCostsHardlyACopy(t *testing.T) {
	for _, egress := range []int{15, 25, 50} {
		for seed := range uint64(2) {
			r := mustRun(t, fmt.Sprintf(`
host: {up: 1Gbit/s, down: 1Gbit/s}
zones: [{name: z, count: 6, hosts: 3}]
wan: {rtt: 20ms, in: 50Mbit/s, out: 50Mbit/s}
origin: {zone: "", egress: %dMbit/s, rtt: 20ms}
layers: [{size: 28MB}, {size: 24MB}, {size: 15MB}]
pull: {manifest: true}`, egress), Options{Seed: seed + 1})
			if r.OriginCopies > 1.15 {
				t.Errorf("%d Mbit/s, seed %d: %.2f copies left the registry", egress, seed+1, r.OriginCopies)
			}
		}
	}
}

// The first request for a layer covers two stripes. Nobody else may lease the second one once it is delegated.
func TestDelegatedStripeKeepsItsLease(t *testing.T) {
	for seed := range uint64(8) {
		r := mustRun(t, `
host: {up: 1Gbit/s, down: 1Gbit/s}
zones: [{name: z, count: 5, hosts: 2}]
wan: {rtt: 20ms, in: 20Mbit/s, out: 20Mbit/s}
origin: {zone: "", egress: 30Mbit/s, rtt: 20ms, per_connection: 500kB/s}
layers: [{size: 2MB}, {size: 21MB}, {size: 20MB}]
pull: {manifest: true}
swarm: {wait_for_peers: "true"}`, Options{Seed: seed + 1})
		if r.OriginCopies > 1.06 {
			t.Errorf("seed %d: %.2f copies left the registry", seed+1, r.OriginCopies)
		}
	}
}

// One connection needs 160 s for the layer.
func TestZonesShareALayerIfEachConnectionIsSlow(t *testing.T) {
	r := mustRun(t, `
host: {up: 1Gbit/s, down: 1Gbit/s}
zones: [{name: z, count: 6, hosts: 2}]
wan: {rtt: 20ms, in: 50Mbit/s, out: 50Mbit/s}
origin: {zone: "", egress: 1Gbit/s, rtt: 20ms, per_connection: 100kB/s}
layers: [{size: 16MB}]
pull: {manifest: true}`, Options{})
	if r.LastS > 40 {
		t.Errorf("the last host needs %.1f s", r.LastS)
	}
}

// Among the victims are nodes that have delegated parts, and nodes that read them. The run ends with an
// error if a node still sends to a lost one.
func TestSurvivorsTakeOverDelegatedPartsAtOnce(t *testing.T) {
	for seed := range uint64(6) {
		r := mustRun(t, `
host: {up: 1Gbit/s, down: 1Gbit/s}
zones: [{name: z, count: 6, hosts: 2}]
wan: {rtt: 20ms, in: 20Mbit/s, out: 20Mbit/s}
origin: {zone: "", egress: 1Gbit/s, rtt: 20ms}
layers: [{size: 24MB}]
pull: {manifest: true}
faults: [{at: 1.5s, kill: 40%}]`, Options{Seed: seed + 1})
		if r.Failed > 0 || r.LongestWaitS > 5 {
			t.Errorf("seed %d: %d pulls have failed, and a client waits %.1f s for a byte", seed+1, r.Failed, r.LongestWaitS)
		}
	}
}

// The run ends with an error if a node requests pieces that its first request still covers.
func TestReaderThatIsCutOffRequestsNothingTwice(t *testing.T) {
	for seed := range uint64(4) {
		r := mustRun(t, `
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 2Gbit/s, down: 2Gbit/s}
zones: [{name: z, count: 3, hosts: 4, seeds: 1}]
wan: {rtt: 40ms, in: 200Mbit/s, out: 200Mbit/s}
origin: {zone: "", egress: 4Gbit/s, rtt: 40ms}
layers: [{size: 100MB}, {size: 30MB}, {size: 10MB, count: 2}]
pull: {manifest: true}
faults: [{at: 2s, cut: z2, for: 20s}]`, Options{Seed: seed + 1})
		if r.Completed != 12 {
			t.Errorf("seed %d: %d hosts are done", seed+1, r.Completed)
		}
	}
}

// The far site reads no first copy, and the first piece that it times is slower than its imports.
func TestFarSiteMeasuresItsPaceAgainInALongPull(t *testing.T) {
	r := mustRun(t, `
host: {up: 10Gbit/s, down: 10Gbit/s}
seed_host: {up: 10Gbit/s, down: 10Gbit/s}
zones:
  - {name: near, hosts: 2, seeds: 1, in: 1Gbit/s, out: 200Mbit/s}
  - {name: far, hosts: 2, seeds: 1, in: 1Gbit/s, out: 200Mbit/s}
  - {name: cloud, hosts: 1, in: 100Gbit/s, out: 100Gbit/s}
wan: {pairs: [{a: near, b: far, rtt: 29ms}, {a: far, b: cloud, rtt: 61ms}, {a: near, b: cloud, rtt: 43ms}]}
origin: {zone: cloud, egress: 10Gbit/s, rtt: 2ms}
layers: [{name: a, size: 500MB}, {name: b, size: 400MB}]
images: [{name: app, layers: [a, b]}]
rollouts: [{image: app, zones: [near, far]}]
pull: {manifest: true}`, Options{})
	if r.LastS > 18 {
		t.Errorf("the last host needs %.1f s, and the near site's uplink alone would take 36 s", r.LastS)
	}
}
