package netsim

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
)

// randomMix returns a scenario with random sites, links, layers and arrivals, in which the registry
// could send every host at least 10 MB/s.
func randomMix(r *rand.Rand) string {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	s := fmt.Sprintf("seed: %d\nlimit: 1h\n", 1+r.IntN(1000))
	s += fmt.Sprintf("host: {up: %s, down: %s}\n", pick("100kB/s", "1MB/s", "5MB/s", "20MB/s", "125MB/s"), pick("10MB/s", "50MB/s", "125MB/s"))
	s += fmt.Sprintf("origin: {zone: \"\", egress: 2GB/s, rtt: %s}\n", pick("5ms", "50ms"))
	s += fmt.Sprintf("wan: {out: %s, in: 1GB/s, rtt: %s}\n", pick("5MB/s", "100MB/s", "1GB/s"), pick("1ms", "80ms"))
	s += "zones:\n"
	for z := range 1 + r.IntN(3) {
		s += fmt.Sprintf("  - {name: z%d, hosts: %d, seeds: %d}\n", z, 1+r.IntN(6), r.IntN(2))
	}
	s += "layers:\n"
	for range 1 + r.IntN(3) {
		s += fmt.Sprintf("  - {size: %s, count: %d}\n", pick("100kB", "3MB", "40MB", "400MB"), 1+r.IntN(4))
	}
	s += fmt.Sprintf("pull: {parallel: %d}\n", 1+r.IntN(4))
	if r.IntN(2) == 0 {
		s += "arrivals: [{kind: rolling, over: 20s}]\n"
	}
	if r.IntN(3) == 0 {
		s += "faults: [{at: 2s, spread: 2s, stop_seeds: 1, for: 20s}]\n"
	}
	return s
}

// Whoever reads gets bytes every few seconds as long as the registry could send some, whatever the
// peers do. In a crowd that may take a second longer for each host.
func TestReadersNeverWaitLong(t *testing.T) {
	testkit.Long(t)
	playMixes(t, sampleMixes, 40)
}

const sampleMixes = 3

func TestSampleOfMixes(t *testing.T) { playMixes(t, 0, sampleMixes) }

// playMixes runs the seeds from first up to, but not including, end.
func playMixes(t *testing.T, first, end uint64) {
	for seed := first; seed < end; seed++ {
		text := randomMix(rand.New(rand.NewPCG(seed, 1)))
		res, err := Run(t.Context(), parse(t, text), Options{})
		if err != nil {
			t.Errorf("mix %d: %v\n%s", seed, err, text)
			continue
		}
		if limit := float64(10 + res.Nodes); res.LongestWaitS > limit || res.Failed > 0 {
			t.Errorf("mix %d: a client waited %.1f s for bytes, want at most %.0f s; %d hosts failed\n%s", seed, res.LongestWaitS, limit, res.Failed, text)
		}
	}
}

// Hosts distrust each other because they send so slowly. One that then claims the pieces of another,
// to read them from the registry, must not give the leases back and claim them again without end.
func TestDistrustedHoldersCauseNoFloodOfClaims(t *testing.T) {
	res, err := Run(t.Context(), parse(t, `
seed: 115
host: {up: 100kB/s, down: 10MB/s}
origin: {zone: "", egress: 2GB/s, rtt: 5ms}
wan: {out: 100MB/s, in: 1GB/s, rtt: 80ms}
zones: [{name: z0, hosts: 3}, {name: z1, hosts: 2}]
layers: [{size: 150MB, count: 3}]
pull: {parallel: 1}
arrivals: [{kind: rolling, over: 20s}]
`), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if res.MessageShare > 0.001 {
		t.Errorf("messages are %.2f %% of the bytes, want at most 0.1 %%", 100*res.MessageShare)
	}
}

// Each host sends a tenth or less of what it can receive and what the registry sends. The second one to
// pull must not be much later than directly, and no layer may wait for the others.
func TestSlowPeersHardlyDelayPulls(t *testing.T) {
	for _, tc := range []struct {
		name, text string
		directly   float64 // seconds
	}{
		{"one layer", "host: {up: 10MB/s, down: 100MB/s}\norigin: {egress: 100MB/s}\nzones: [{name: a, hosts: 2}]\narrivals: [{kind: rolling, over: 30s}]\nlayers: [{size: 640MB}]", 6.5},
		{"parallel layers", "host: {up: 5MB/s, down: 100MB/s}\norigin: {egress: 100MB/s}\nzones: [{name: a, hosts: 3}]\narrivals: [{kind: rolling, over: 40s}]\nlayers: [{size: 320MB}, {size: 80MB, count: 3}]", 5.7},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := mustRun(t, tc.text, Options{})
			if limit := 2 * tc.directly; r.LastS > limit || r.LongestWaitS > 5 || r.Failed > 0 {
				t.Errorf("the last host took %.1f s, want at most %.1f s; longest wait %.1f s, %d failed", r.LastS, limit, r.LongestWaitS, r.Failed)
			}
			r = mustRun(t, "swarm: {wait_for_peers: true}\n"+tc.text, Options{})
			if r.OriginCopies != 1 || r.Failed > 0 {
				t.Errorf("with wait_for_peers the registry sent %v copies, %d hosts failed", r.OriginCopies, r.Failed)
			}
		})
	}
}
