package explore

import (
	"math"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

func TestProxyTakesAsLongAsItsSlowestLink(t *testing.T) {
	const head = "name: x\nlayers: [{size: 1GB}]\norigin: {zone: \"\", egress: 100Gbit/s, rtt: 1ms}\n"
	for _, row := range []struct {
		name, text string
		want       float64 // seconds; 0: the site is not compared
	}{
		{"the link into the site, once", "zones: [{name: a, hosts: 5, seeds: 1, in: 10MB/s, out: 1MB/s}]", 100},
		{"the link of a host", "zones: [{name: a, hosts: 5, host: {down: 20MB/s}}]", 50},
		{"the link of the proxy, for each host", "zones: [{name: a, hosts: 50}]", 40},
		{"hosts in turn", "zones: [{name: a, hosts: 5}]\narrivals: [{kind: rolling, over: 1m}]", 0},
		{"a fault", "zones: [{name: a, hosts: 5}]\nfaults: [{kill_hosts: 1}]", 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			s, err := spec.Parse("x.yaml", []byte(head+row.text))
			if err != nil {
				t.Fatal(err)
			}
			sites, err := compareSites(t.Context(), s, &report.Result{ZoneTimes: []report.ZoneTime{{Zone: "a", Hosts: 5, LastS: 7}}})
			if err != nil {
				t.Fatal(err)
			}
			var got float64
			if len(sites) > 0 {
				got = sites[0].ProxyS
			}
			if math.Abs(got-row.want) > 0.01*row.want {
				t.Errorf("sites %+v, want a proxy's time of %v s", sites, row.want)
			}
		})
	}
}

func TestScoreHasTheWorstSiteOfEachFleet(t *testing.T) {
	site := func(zone string, factor float64) Site {
		return Site{Zone: zone, LastS: 8*factor + graceSeconds, ProxyS: 8}
	}
	slow := Verdict{Scenario: "x", Sites: []Site{site("thin", maxOverProxy), site("wide", 4*maxOverProxy)}}
	got := ScoreOf([]Verdict{slow, {Sites: []Site{site("fast", 0.5)}}, {}})
	if got.SlowSites != 1 || got.WorstOverProxy != 4*maxOverProxy || math.Abs(got.OverProxy-math.Sqrt(4*maxOverProxy)) > 1e-9 {
		t.Errorf("score %+v", got)
	}
	if text := slow.String(); !strings.Contains(text, "site wide is slow") || strings.Contains(text, "thin") {
		t.Errorf("verdict %q", text)
	}
}
