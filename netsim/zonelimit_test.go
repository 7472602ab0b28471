package netsim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// limitedSite is a fleet in which the zone "site" has a limit. Its links are far wider than that.
type limitedSite struct {
	seed         uint64
	limit        float64 // bytes a second
	hosts, seeds int
	source       string // "registry", or "hq" if a seed there reads the registry, or "warm hq"
	layers       int
	seconds      float64 // for which the image fills the limit
	rtt          int     // ms
	deaths       string  // "", "reset" or "silent"
}

// drawLimitedSite goes through all combinations of hosts, seeds and deaths in 12 seeds, and draws the rest.
func drawLimitedSite(seed uint64) limitedSite {
	rng := rand.New(rand.NewPCG(seed, 1))
	c := limitedSite{
		seed: seed + 1, hosts: []int{1, 30}[seed%2], seeds: int(seed / 2 % 2), deaths: []string{"", "reset", "silent"}[seed/4%3],
		limit:  []float64{100e3, 400e3, 1e6, 4e6}[rng.IntN(4)],
		source: []string{"registry", "hq", "warm hq"}[rng.IntN(3)],
		layers: []int{1, 2, 3}[rng.IntN(3)], rtt: 10 + rng.IntN(100),
	}
	c.seconds = max(25, 6e6/c.limit)
	if c.deaths != "" && c.hosts == 1 {
		c.hosts = 4
	}
	return c
}

func (c limitedSite) scenario(t *testing.T) *spec.Scenario {
	t.Helper()
	var text strings.Builder
	fmt.Fprintf(&text, "seed: %d\nlimit: 5m\nhost: {up: 1Gbit/s, down: 1Gbit/s}\nwan: {rtt: %dms, in: 1Gbit/s, out: 1Gbit/s}\n", c.seed, c.rtt)
	fmt.Fprintf(&text, "layers: [{size: %.0f, count: %d}]\n", c.limit*c.seconds/float64(c.layers), c.layers)
	fmt.Fprintf(&text, "zones:\n  - {name: site, hosts: %d, seeds: %d, zone_limit: %.0fB/s}\n", c.hosts, c.seeds, c.limit)
	switch c.source {
	case "registry":
		fmt.Fprintf(&text, "origin: {zone: \"\", egress: 10Gbit/s, rtt: %dms}\n", c.rtt)
	case "hq":
		text.WriteString("  - {name: hq, hosts: 2, seeds: 1}\norigin: {zone: hq, egress: 10Gbit/s, rtt: 1ms}\n")
	case "warm hq":
		text.WriteString("  - {name: hq, hosts: 2}\norigin: {zone: hq, egress: 10Gbit/s, rtt: 1ms}\nwarm: [{share: 100%, zone: hq}]\n")
	}
	return parse(t, text.String())
}

// run plays the case. With deaths, the node that brings most into the site is killed, twice. lost is how
// many pieces of the site died with them.
func (c limitedSite) run(t *testing.T) (r *report.Result, lost int) {
	t.Helper()
	w, err := newWorld(c.scenario(t))
	if err != nil {
		t.Fatal(err)
	}
	w.SetWorkers(1)
	if c.deaths != "" {
		for _, at := range []time.Duration{8 * time.Second, 15 * time.Second} {
			w.Schedule(vnet.PullStart.Add(at), func(now swarm.Time) {
				victim := w.hosts[w.busiestImporter()]
				w.kill(victim.id, now, c.deaths == "silent")
				lost += victim.countLastCopies() + len(victim.origin.fetches) + len(victim.requests)
			})
		}
	}
	if err := w.play(t.Context(), Options{}); err != nil {
		t.Fatal(err)
	}
	return w.result(), lost
}

// countLastCopies counts the pieces of a dead host that no living node of its zone has.
func (h *host) countLastCopies() (n int) {
	for b := range h.pulls {
		for p := range swarm.PieceIndex(h.pulls[b].have.Len()) {
			has := func(i int32) bool { return !h.w.hosts[i].dead && h.w.hosts[i].pulls[b].have.Has(p) }
			if h.pulls[b].have.Has(p) && !slices.ContainsFunc(h.w.Topo.Zones[0], has) {
				n++
			}
		}
	}
	return n
}

// busiestImporter returns the living node of the first zone that has most transfers from outside.
func (w *world) busiestImporter() int32 {
	transfers := func(i int32) int {
		h := w.hosts[i]
		if h.dead {
			return -1
		}
		return len(h.origin.fetches) + h.countImports()
	}
	return slices.MaxFunc(w.Topo.Zones[0], func(a, b int32) int { return transfers(a) - transfers(b) })
}

// tenSecondRates returns the least and the highest mean of a series over any ten seconds. The least
// counts only from the first byte until size bytes have come.
func tenSecondRates(t *testing.T, series []float64, size int64) (least, most float64) {
	t.Helper()
	for len(series) > 0 && series[0] < 1 {
		series = series[1:]
	}
	bins := int(10 * time.Second / report.Bin)
	least = math.Inf(1)
	for end := bins; end <= len(series); end++ {
		mean := bytesOf(series[end-bins:end]) / 10
		most = max(most, mean)
		if bytesOf(series[:end]) < 0.99*float64(size) {
			least = min(least, mean)
		}
	}
	if least > most {
		t.Fatalf("the image came within ten seconds")
	}
	return least, most
}

func bytesOf(rates []float64) (n float64) {
	for _, rate := range rates {
		n += rate * report.BinS
	}
	return n
}

// The environment variable MESHD_ZONE_LIMIT_CASES asks for more cases.
func TestZoneKeepsToItsLimit(t *testing.T) {
	cases, _ := strconv.ParseUint(os.Getenv("MESHD_ZONE_LIMIT_CASES"), 10, 64)
	for seed := range max(cases, 12) {
		c := drawLimitedSite(seed)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, lost := c.run(t)
			least, most := tenSecondRates(t, r.Pipes["into site"], r.Bytes)
			extra := (r.OriginCopies - 1) * float64(r.Bytes) / swarm.MinPieceSize
			t.Logf("%+v: %.3f to %.3f of the limit, %.1f pieces beyond one copy, longest wait %.1f s",
				c, least/c.limit, most/c.limit, max(extra, 0), r.LongestWaitS)
			wantLeast := 0.9
			if c.deaths == "silent" {
				wantLeast = 0.6 // if the only reader falls silent, the next begins after four seconds
			}
			if least < wantLeast*c.limit || most > 1.1*c.limit {
				t.Errorf("want %.1f to 1.1 of the limit", wantLeast)
			}
			if c.limit >= 1e6 && r.LongestWaitS >= 10 {
				t.Error("some clients give up after 10 s without a byte")
			}
			if extra > float64(lost)+0.01 || r.Failed > 0 || r.Quarantines > 0 {
				t.Errorf("%d pieces were lost, %d pulls failed, %d peers were blamed", lost, r.Failed, r.Quarantines)
			}
		})
	}
}

func TestZoneLimitDoesNotSlowTheZone(t *testing.T) {
	for name, source := range map[string]string{
		"the seed has the image":      "origin: {zone: \"\"}\nwarm: [{seeds: true}]",
		"the registry is in the zone": "origin: {zone: site}",
	} {
		t.Run(name, func(t *testing.T) {
			const text = "zones: [{name: site, hosts: 30, seeds: 1, zone_limit: %s}]\nlayers: [{size: 20MB}]\n%s"
			free := mustRun(t, fmt.Sprintf(text, "0", source), Options{})
			limited := mustRun(t, fmt.Sprintf(text, "100kB/s", source), Options{})
			if got, want := slowest(t, limited, "site"), slowest(t, free, "site"); got > 1.05*want {
				t.Errorf("%.2f s with the limit, %.2f s without", got, want)
			}
		})
	}
}

// The other zone has the image, and sends it at a tenth of the limit. The budget has room for the registry.
func TestZoneBelowItsLimitStillLeavesSlowPeers(t *testing.T) {
	r := mustRun(t, `
zones:
  - {name: site, hosts: 3, zone_limit: 10MB/s}
  - {name: thin, hosts: 1, out: 1MB/s}
origin: {zone: "", egress: 10Gbit/s, rtt: 20ms}
warm: [{share: 100%, zone: thin}]
layers: [{size: 100MB}]`, Options{})
	if took := slowest(t, r, "site"); took > 30 {
		t.Errorf("the site needs %.1f s: the limit allows 10 s, and its peer 100 s", took)
	}
}

// Real pieces cross the link as soon as they are requested, and wait for credit in the buffers of the
// kernel. So the zone must not request more at a time than its ten seconds have room for.
func TestLimitedZoneRequestsLittleAtATime(t *testing.T) {
	for _, hosts := range []int{1, 30} {
		c := limitedSite{seed: 1, limit: 4e6, hosts: hosts, source: "warm hq", layers: 1, seconds: 12, rtt: 80}
		w, err := newWorld(c.scenario(t))
		if err != nil {
			t.Fatal(err)
		}
		most := 0
		for at := time.Duration(0); at < 5*time.Second; at += 50 * time.Millisecond {
			w.Schedule(vnet.PullStart.Add(at), func(swarm.Time) {
				pieces := 0
				for _, i := range w.Topo.Zones[0] {
					pieces += w.hosts[i].countImports()
				}
				most = max(most, pieces)
			})
		}
		if err := w.play(t.Context(), Options{}); err != nil {
			t.Fatal(err)
		}
		if bytes := float64(most * swarm.MinPieceSize); most == 0 || bytes > c.limit {
			t.Errorf("%d hosts: %d pieces are requested at a time, want the bytes of a second at most", hosts, most)
		}
	}
}

// countImports counts the requests of a host to other zones.
func (h *host) countImports() (n int) {
	for _, r := range h.requests {
		if h.w.Topo.ZoneOf[r.to] != h.w.Topo.ZoneOf[h.id] {
			n++
		}
	}
	return n
}
