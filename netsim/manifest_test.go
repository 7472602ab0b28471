package netsim

import (
	"math"
	"testing"
)

func TestLayersWaitForTheManifest(t *testing.T) {
	const (
		rtt   = 0.1
		fleet = `
zones: [{name: home, seeds: 1}, {name: far, hosts: 1}]
wan: {rtt: 100ms}
origin: {zone: home, egress: 1Gbit/s, rtt: 1ms}
layers: [{size: 10kB}]
`
	)
	for _, tc := range []struct {
		system string
		trips  float64
	}{
		{"meshd", 6},  // TCP, TLS, token, tag, lease and manifest
		{"direct", 1}, // it needs the connection and the token anyway
	} {
		t.Run(tc.system, func(t *testing.T) {
			without := mustRun(t, fleet, Options{System: tc.system})
			with := mustRun(t, fleet+"pull: {manifest: true}", Options{System: tc.system})
			if trips := math.Round((with.LastS - without.LastS) / rtt); trips != tc.trips {
				t.Errorf("the manifest took %v round trips, want %v", trips, tc.trips)
			}
		})
	}
}

func TestManifestLeavesTheRegistryOnce(t *testing.T) {
	r := mustRun(t, `
zones: [{name: home, hosts: 3, seeds: 1}, {name: far, hosts: 3, seeds: 1}]
wan: {rtt: 100ms}
origin: {zone: home, egress: 1Gbit/s, rtt: 1ms}
layers: [{size: 1kB, count: 5}]
pull: {manifest: true}
`, Options{})
	if r.Completed != 6 || r.Bytes != 5000+manifestSize || r.OriginCopies != 1 {
		t.Errorf("%d hosts got %d bytes, and the registry sent %v copies; want 6, 6000 and 1", r.Completed, r.Bytes, r.OriginCopies)
	}
}
