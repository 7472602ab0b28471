package netsim

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/meshd-project/meshd/netsim/report"
)

// lowestLayerShare returns after which share of its pull the average host has the lowest layer.
func lowestLayerShare(t *testing.T, text string) (share float64, r *report.Result) {
	w, err := newWorld(parse(t, text))
	if err != nil {
		t.Fatal(err)
	}
	w.SetWorkers(1)
	if err := w.play(t.Context(), Options{}); err != nil {
		t.Fatal(err)
	}
	r = w.result()
	for _, h := range w.hosts {
		if took, _, ok := h.pullTimes(); ok {
			share += h.pulls[0].verifiedAt.Sub(h.client.started).Seconds() / took.Seconds() / float64(r.Completed)
		}
	}
	return share, r
}

func TestLowestOfThreeLayersComesFirst(t *testing.T) {
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 0))
		text := fmt.Sprintf(`
host: {up: %[1]dMbit/s, down: %[1]dMbit/s}
seed_host: {up: %[1]dMbit/s, down: %[1]dMbit/s}
origin: {egress: 100Mbit/s}
zones: [{name: a, hosts: %d, seeds: 1}]
warm: [{seeds: true, part: 100%%}]
layers: [{size: %dMiB, count: 3}]
`, 200+random.IntN(800), 1+random.IntN(6), 64+random.IntN(64))
		share, layers := lowestLayerShare(t, text)
		shardShare, shards := lowestLayerShare(t, text+"pull: {shards: true}")
		if share > 0.5 || shardShare < 0.6 {
			t.Errorf("the first layer took %.2f of the time, and the first shard %.2f:%s", share, shardShare, text)
		}
		if layers.LongestWaitS > 2 || layers.LastS > 1.05*shards.LastS {
			t.Errorf("layers took %.2f s, with a wait of %.2f s, and shards %.2f s:%s", layers.LastS, layers.LongestWaitS, shards.LastS, text)
		}
	}
}

func TestLayersKeepTheirOrderInZonesThatHaveTheImage(t *testing.T) {
	share, _ := lowestLayerShare(t, `
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
origin: {egress: 100Mbit/s}
zones: [{name: a, hosts: 6, seeds: 1}, {name: b, hosts: 6, seeds: 1}]
warm: [{seeds: true, part: 100%}]
layers: [{size: 128MiB, count: 3}]
`)
	if share > 0.5 {
		t.Errorf("the first layer took %.2f of the time", share)
	}
}

func TestFewRequestsAreRefusedWhileLinksHaveRoom(t *testing.T) {
	for seeds := range 2 {
		r := mustRun(t, fmt.Sprintf(`
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
origin: {egress: 200Mbit/s, rtt: 20ms}
zones: [{name: a, hosts: 10, seeds: %d}]
layers: [{size: 64MiB, count: 3}]
`, seeds), Options{})
		if served := r.Requests - r.Busy; r.Busy > served || r.LastOverBound > 1.05 {
			t.Errorf("%d seeds: %d pieces were served and %d refused, in %.3f of the bound", seeds, served, r.Busy, r.LastOverBound)
		}
	}
}
