package netsim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

func parse(t testing.TB, text string) *spec.Scenario {
	t.Helper()
	s, err := spec.Parse("test.yaml", []byte("name: test\n"+text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// testWorld returns the world of a scenario before its run.
func testWorld(t testing.TB, text string) *world {
	t.Helper()
	w, err := newWorld(parse(t, text))
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func mustRun(t testing.TB, text string, opts Options) *report.Result {
	t.Helper()
	r, err := Run(context.Background(), parse(t, text), opts)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// checkHealthy checks the costs of a healthy mesh: each byte leaves the registry once, and nobody
// fails.
func checkHealthy(t *testing.T, r *report.Result, hosts int, zones float64) {
	t.Helper()
	if r.Completed != hosts || r.Failed != 0 || r.WrongBytes != 0 {
		t.Errorf("%d of %d hosts completed, %d failed, %d wrong bytes", r.Completed, hosts, r.Failed, r.WrongBytes)
	}
	if r.OriginCopies != 1 || r.ZoneCopies != zones {
		t.Errorf("origin copies %v, zone copies %v, want 1 and %v", r.OriginCopies, r.ZoneCopies, zones)
	}
	if r.LastOverBound < 1 {
		t.Errorf("last host after %v s, less than the bound of %v s", r.LastS, r.BoundS)
	}
}

func TestOneZone(t *testing.T) {
	for _, seeds := range []string{"0", "1", "2"} {
		r := mustRun(t, "zones: [{name: a, hosts: 8, seeds: "+seeds+"}]\nlayers: [{size: 64MiB}]", Options{})
		checkHealthy(t, r, 8, 0)
	}
}

func TestZones(t *testing.T) {
	r := mustRun(t, "zones: [{name: a, hosts: 6, seeds: 2}, {name: z, count: 2, hosts: 6}]\nlayers: [{size: 64MiB}]", Options{})
	checkHealthy(t, r, 18, 1)
	for _, name := range []string{"origin", "out of a", "into z1", "into z2"} {
		if len(r.Pipes[name]) == 0 {
			t.Errorf("no traffic on the link %q", name)
		}
	}
	for _, l := range r.Links {
		if l.Peak > 1.001 {
			t.Errorf("the link %q carried %.3f times its capacity", l.Name, l.Peak)
		}
	}
	var sum float64
	for _, v := range r.Series["origin"] {
		sum += v * report.BinS
	}
	if math.Abs(sum-float64(r.Bytes)) > 1 {
		t.Errorf("the series has %v bytes from the origin, the image is %d", sum, r.Bytes)
	}
}

func TestOriginOutsideAllZones(t *testing.T) {
	r := mustRun(t, "zones: [{name: a, hosts: 4, seeds: 1}, {name: b, hosts: 4}]\nlayers: [{size: 32MiB}]\norigin: {zone: \"\"}", Options{})
	checkHealthy(t, r, 8, 1)
}

func TestManyLayers(t *testing.T) {
	r := mustRun(t, "zones: [{name: a, hosts: 4, seeds: 1}]\nlayers: [{size: 100kB, count: 9}, {size: 20MB, count: 3}, {size: 0}]", Options{})
	checkHealthy(t, r, 4, 0)
}

func TestUnknownSizesAndNoRanges(t *testing.T) {
	r := mustRun(t, "zones: [{name: a, hosts: 4, seeds: 1}]\nlayers: [{size: 32MiB}]\norigin: {no_range: true}\npull: {unsized: true}", Options{})
	checkHealthy(t, r, 4, 0)
}

// The same scenario and seed give the same bytes, for any number of workers. Another seed gives
// another result.
func TestSameSeedSameResult(t *testing.T) {
	const text = `zones: [{name: a, hosts: 30, seeds: 2}, {name: b, hosts: 30}]
layers: [{size: 48MiB}]
network: {loss: 0.1%}
classes: [{share: 10%, host: {up: 25MB/s, down: 25MB/s}, slow: true}]
faults: [{at: 200ms, kill: 5%}, {at: 300ms, cut: b, for: 500ms}, {at: 100ms, stop: 5%, for: 300ms}]
liars: [{share: 5%, how: corrupt}]
`
	out := func(opts Options) string {
		r := mustRun(t, text, opts)
		var b bytes.Buffer
		if err := json.NewEncoder(&b).Encode(r); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	one := out(Options{Workers: 1})
	if again := out(Options{Workers: 1}); again != one {
		t.Errorf("two runs differ:\n%s\n%s", one, again)
	}
	if many := out(Options{Workers: 4}); many != one {
		t.Errorf("the result depends on the number of workers:\n%s\n%s", one, many)
	}
	if other := out(Options{Seed: 99}); other == one {
		t.Error("another seed gives the same result")
	}
}

func TestWarmDisksNeedNoRegistry(t *testing.T) {
	r := mustRun(t, "zones: [{name: a, hosts: 8}]\nlayers: [{size: 32MiB}]\nwarm: [{share: 25%}]", Options{})
	if r.Completed != 8 || r.OriginCopies != 0 {
		t.Errorf("%d completed, origin copies %v", r.Completed, r.OriginCopies)
	}
}

func TestKilledHostsAreNotWaitedFor(t *testing.T) {
	for _, silent := range []string{"false", "true"} {
		r := mustRun(t, "zones: [{name: a, hosts: 12, seeds: 2}]\nlayers: [{size: 128MiB}]\nfaults: [{at: 400ms, kill_hosts: 3, silent: "+silent+"}]", Options{})
		if r.Completed != 9 || r.Killed != 3 || r.Failed != 0 {
			t.Errorf("silent %s: %d completed, %d killed, %d failed", silent, r.Completed, r.Killed, r.Failed)
		}
	}
}

func TestStoppedHostsGoOn(t *testing.T) {
	r := mustRun(t, "zones: [{name: a, hosts: 8, seeds: 2}]\nlayers: [{size: 64MiB}]\nfaults: [{at: 300ms, stop: 25%, for: 2s}]", Options{})
	if r.Completed != 8 || r.LastS < 2 {
		t.Errorf("%d completed, the last after %v s", r.Completed, r.LastS)
	}
}

func TestLiarsDoNoHarm(t *testing.T) {
	for how := range vnet.Lies {
		r := mustRun(t, "zones: [{name: a, hosts: 12, seeds: 2}]\nlayers: [{size: 32MiB}]\nliars: [{share: 10%, how: "+how+"}]", Options{})
		if r.Completed != 11 || r.Failed != 0 || r.WrongBytes != 0 {
			t.Errorf("%s: %d completed, %d failed, %d wrong bytes", how, r.Completed, r.Failed, r.WrongBytes)
		}
	}
}

func TestChurnReplacesHosts(t *testing.T) {
	r := mustRun(t, "zones: [{name: a, hosts: 20, seeds: 2}]\nlayers: [{size: 64MiB}]\nchurn: {rate: 4, from: 100ms, until: 1100ms}", Options{})
	if r.Failed != 0 || r.Completed+r.Killed != 20 {
		t.Errorf("%d completed, %d killed, %d failed", r.Completed, r.Killed, r.Failed)
	}
}

func TestArrivals(t *testing.T) {
	for kind, spec := range map[string]string{
		"poisson": "{kind: poisson, rate: 20}", "rolling": "{kind: rolling, over: 1s}",
		"uniform": "{kind: uniform, over: 1s}", "late": "{kind: at_once, share: 10%, at: 3s}",
	} {
		r := mustRun(t, "zones: [{name: a, hosts: 20, seeds: 2}]\nlayers: [{size: 16MiB}]\narrivals: ["+spec+"]", Options{})
		if r.Completed != 20 || r.OriginCopies != 1 {
			t.Errorf("%s: %d completed, origin copies %v", kind, r.Completed, r.OriginCopies)
		}
		if r.EndS < r.LastS {
			t.Errorf("%s: the end at %v s is before the longest pull of %v s", kind, r.EndS, r.LastS)
		}
	}
}

// A run that cannot finish ends with an error that names the waiting hosts.
func TestStalledRunNamesWaitingHosts(t *testing.T) {
	s := parse(t, "zones: [{name: a, hosts: 3, seeds: 1}]\nlayers: [{size: 64MiB}]\nfaults: [{at: 200ms, stop: 100%}]\n")
	r, err := Run(context.Background(), s, Options{})
	var stalled *report.StalledError
	if !errors.As(err, &stalled) {
		t.Fatalf("error = %v, want a StalledError", err)
	}
	if r == nil || r.Verdict != stalled || len(stalled.Waits) != 3 || !strings.Contains(err.Error(), "a-1 is stopped") {
		t.Errorf("verdict = %v", err)
	}
	if stalled.At > 3*time.Minute {
		t.Errorf("stopped too late, at %v", stalled.At)
	}
}

// A run that cannot succeed, for reasons that Parse does not detect, stops after a minute or two
// of virtual time and says why.
func TestImpossibleRunsStop(t *testing.T) {
	const mesh = "zones: [{name: a, hosts: 3, seeds: 1}, {name: b, hosts: 3}]\nlayers: [{size: 8MiB}]\n"
	for _, tc := range []struct{ name, text, says string }{
		{"registry almost without egress", "origin: {egress: 1bit/s}\n", "has 0 of 16 pieces of layer 0, waits for the origin"},
		{"hosts almost without a link", "host: {down: 1B/s}\nseed_host: {down: 1B/s}\n", "no piece has moved for 1m0s"},
		{"failing links", "faults: [{at: 0s, slow: 100%, factor: 1e-9}]\nseed_host: {down: 1B/s}\n", "no piece has moved for 1m0s"},
		{"TCP window of one byte", "network: {window: 1, initial_window: 1}\n", "no piece has moved for 1m0s"},
		{"short time limit", "limit: 300ms\n", "the time limit is reached"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r, err := Run(context.Background(), parse(t, mesh+tc.text), Options{})
			var stalled *report.StalledError
			if !errors.As(err, &stalled) || !strings.Contains(err.Error(), tc.says) || stalled.At > 3*time.Minute {
				t.Fatalf("error = %v", err)
			}
			if r.Failed != 6 || r.Verdict != stalled {
				t.Errorf("%d hosts failed, verdict %v", r.Failed, r.Verdict)
			}
		})
	}
}

// Hosts give up if no source has the layers, and the result says why.
func TestHostsGiveUp(t *testing.T) {
	r := mustRun(t, "zones: [{name: a, hosts: 3, seeds: 1}]\nlayers: [{size: 64MiB}]\nfaults: [{at: 0s, origin: true}]", Options{})
	if r.Failed != 3 || r.GaveUp["the origin failed and nobody else had it"] != 3 {
		t.Errorf("%d hosts failed, gave up: %v", r.Failed, r.GaveUp)
	}
}

// A client that pulls again after a failure gets the image when the registry is back.
func TestClientsRetry(t *testing.T) {
	r := mustRun(t, "zones: [{name: a, hosts: 3, seeds: 1}]\nlayers: [{size: 64MiB}]\npull: {retry: 10s}\nfaults: [{at: 0s, origin: true, for: 3m}]", Options{})
	if r.Completed != 3 || r.LastS < 180 || r.LastS > 200 {
		t.Errorf("%d hosts have the image, the last after %.1f s", r.Completed, r.LastS)
	}
}

func TestCancel(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := Run(ctx, parse(t, "zones: [{name: a, hosts: 2}]\nlayers: [{size: 1MiB}]"), Options{}); !errors.Is(err, context.Canceled) {
		t.Errorf("error = %v", err)
	}
}

func TestUnknownSystemIsRefused(t *testing.T) {
	s := parse(t, "zones: [{name: a, hosts: 4}]\nlayers: [{size: 1MB}]\n")
	if _, err := Run(context.Background(), s, Options{System: "spegel"}); err == nil {
		t.Error("an unknown system was accepted")
	}
}

func TestTableAndPlot(t *testing.T) {
	r := mustRun(t, "zones: [{name: a, hosts: 3, seeds: 1}]\nlayers: [{size: 16MiB}]", Options{})
	var b bytes.Buffer
	if err := report.WriteTable(&b, r); err != nil || !strings.Contains(b.String(), "longest/bound") {
		t.Errorf("table %q, error %v", b.String(), err)
	}
	if err := report.Plot(t.TempDir(), r); err != nil {
		t.Error(err)
	}
}
