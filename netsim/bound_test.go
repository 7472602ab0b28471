package netsim

import (
	"math"
	"testing"
)

func TestBound(t *testing.T) {
	for _, tc := range []struct {
		name, text string
		secs       float64
		by         string
	}{
		{"host link", "zones: [{name: a, hosts: 20, seeds: 2}]", 5.12, "host"},
		{"registry", "zones: [{name: a, hosts: 20}]\norigin: {egress: 100MB/s}", 12.8, "origin"},
		{
			"uplinks", "zones: [{name: a, hosts: 50}, {name: b, hosts: 50}, {name: c, hosts: 50, seeds: 2}]\nhost: {up: 200MB/s, down: 300MB/s}\nseed_host: {up: 200MB/s}\norigin: {egress: 500MB/s}",
			150 * 1.28e9 / (152*200e6 + 500e6), "swarm",
		},
		{"pipe into a zone", "zones: [{name: a, hosts: 50}, {name: b, hosts: 50}]\nwan: {in: 150MB/s}", 1.28e9 / 150e6, "pipe into b"},
		{"pipes out of zones", "zones: [{name: a, hosts: 5, out: 200MB/s}, {name: z, count: 6, hosts: 5}]\nwan: {out: 100MB/s}", 6 * 1.28e9 / 800e6, "pipes out"},
		{"pipe out of the registry's zone", "zones: [{name: a, hosts: 5, out: 100MB/s}, {name: z, count: 2, hosts: 5}]", 12.8, "pipe out of a"},
		{"nobody behind that pipe", "zones: [{name: a, hosts: 5, out: 100MB/s}, {name: b, seeds: 1}]", 5.12, "host"},
		{"pipe of a pair", "zones: [{name: a, hosts: 5}, {name: b, hosts: 5}]\nwan: {pairs: [{a: b, b: a, rate: 100MB/s}]}", 12.8, "pipe into b"},
		{"a way around that pipe", "zones: [{name: a, hosts: 5}, {name: z, count: 2, hosts: 5}]\nwan: {pairs: [{a: a, b: z1, rate: 1MB/s}]}", 5.12, "host"},
		{"slow hosts, not judged", "zones: [{name: a, hosts: 20}]\nclasses: [{share: 5%, host: {down: 1MB/s, up: 1MB/s}, slow: true}]", 5.12, "host"},
		{"slow hosts, judged", "zones: [{name: a, hosts: 20}]\nclasses: [{share: 5%, host: {down: 1MB/s}}]", 1280, "host"},
		{"all disks warm", "zones: [{name: a, hosts: 20}]\nwarm: [{share: 100%}]", 0, "nothing to move"},
		{"some disks warm", "zones: [{name: a, hosts: 20}]\norigin: {egress: 1MB/s}\nwarm: [{share: 10%}]", 5.12, "host"},
		{"one after the other", "zones: [{name: a, hosts: 20}]\nhost: {up: 1MB/s}\narrivals: [{kind: rolling, over: 10m}]", 5.12, "host"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := testWorld(t, "layers: [{size: 1.28GB}]\n"+tc.text+"\n")
			b := w.bound()
			if math.Abs(b.Time.Seconds()-tc.secs) > 1e-6 || b.By != tc.by {
				t.Errorf("bound %v by %s, want %.6fs by %s", b.Time, b.By, tc.secs, tc.by)
			}
		})
	}
}

func TestNobodyBeatsTheBound(t *testing.T) {
	for _, tc := range []struct{ name, text string }{
		{"each disk has another half", "zones: [{name: a, hosts: 8}]\norigin: {egress: 1MB/s}\nwarm: [{share: 100%, part: 50%}]"},
		{"the registry serves one after the other", "zones: [{name: a, hosts: 8}]\nhost: {up: 1MB/s}\narrivals: [{kind: rolling, over: 20s}]"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if r := mustRun(t, "layers: [{size: 64MiB}]\n"+tc.text, Options{}); r.LastOverBound < 1 || r.LastS > 10*r.BoundS+2 { // a race begins after 2 s
				t.Errorf("last host after %.2f s, bound %.2f s by %s", r.LastS, r.BoundS, r.Bound)
			}
		})
	}
}
