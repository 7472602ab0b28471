package plan

import (
	"encoding/json"
	"strings"
	"testing"
)

// transfer returns the traffic of a host that received at these rates, in MB/s, during each of three
// steps. It received for so many seconds of a step, and without a break if steady is set.
func transfer(seconds float64, steady bool, zone, otherZone, origin float64) traffic {
	t := traffic{StepS: 10}
	bytes := flow{Zone: int64(zone * seconds * 1e6), OtherZone: int64(otherZone * seconds * 1e6), Origin: int64(origin * seconds * 1e6)}
	for at := range int64(3) {
		s := step{At: 10 * at, flow: bytes}
		if steady {
			s.Steady.Millis, s.Steady.flow = int64(1000*seconds), bytes
		}
		t.Steps = append(t.Steps, s)
	}
	return t
}

// twoSites returns the plan for an image of 24 MB. Zone a has a seed and a host, and b has two hosts.
func twoSites(t *testing.T, seed, inA, inB traffic) (*Plan, string) {
	t.Helper()
	var s survey
	if err := json.Unmarshal([]byte(`{"zones": [{"name": "a", "hosts": 2, "seeds": 1, "day": {"origin": 9}}, {"name": "b", "hosts": 2}],
		"image": {"name": "v7", "layers": [{"size": 24000000}]}}`), &s); err != nil {
		t.Fatal(err)
	}
	s.Hosts = hosts{{Zone: "a", Seed: true, Traffic: seed}, {Zone: "a", Traffic: inA}, {Zone: "b", Traffic: inB}, {Zone: "b", Traffic: inB}}
	for i := range s.Hosts[1:] {
		s.Hosts[1+i].Month.Pulls = 1
	}
	text := string(s.file())
	return mustPlan(t, text), text
}

func withNear(t traffic, near float64) traffic {
	t.Near = near
	return t
}

func TestSmallPullsDoNotMakeLinksLookSlow(t *testing.T) {
	p, _ := twoSites(t, transfer(0.3, false, 0, 0, 10), transfer(0.3, false, 10, 0, 0), transfer(0.3, false, 5, 5, 0))
	for _, c := range p.cases() {
		if c.LastS > 2.4 || !c.TimeAssumed { // the registry has sent 10 MB/s
			t.Errorf("%s: %.1f s, assumed: %t", c.Name, c.LastS, c.TimeAssumed)
		}
	}
	var table strings.Builder
	if err := p.WriteText(&table); err != nil {
		t.Fatal(err)
	}
	if _, last, _ := strings.Cut(table.String(), "last host"); strings.Count(last, "s (assumed)") != 3 || strings.Contains(last, "link of") || p.Advice != "" {
		t.Errorf("want the times last, marked as assumed, and no advice:\n%s", &table)
	}
}

func TestZoneLimitIsNotTakenForTheLink(t *testing.T) {
	inB := transfer(10, true, 0.5, 0.5, 0)
	inB.ZoneLimit = 1e6
	p, text := twoSites(t, transfer(10, true, 0, 0, 50), transfer(10, true, 50, 0, 0), inB)
	if s := parse(t, text); s.Zones[1].Limit != 1e6 || s.Zones[1].In != assumedZoneLink || s.Zones[0].Limit != 0 {
		t.Errorf("want a limit for zone b, and no speed of its link:\n%s", text)
	}
	if c := p.AsItIs; c.LastS < 23 || c.LastS > 28 {
		t.Errorf("24 MB take %.1f s at 1 MB/s", c.LastS)
	}
}

func TestOriginLimitOfASeedSlowsOnlyTheMesh(t *testing.T) {
	seed := transfer(10, true, 0, 0, 1)
	seed.Origin = 1e6
	p, text := twoSites(t, seed, transfer(10, true, 1, 0, 0), transfer(10, true, 0.5, 0.5, 0))
	if s := parse(t, text); s.Origin.Egress != assumedEgress || s.Zones[1].In != assumedZoneLink || s.Zones[0].SeedLimits.Origin != 1e6 {
		t.Errorf("the limit was taken for the speed of a link:\n%s", text)
	}
	if w := p.Without; w.LastS > 4 || !w.TimeAssumed {
		t.Errorf("without meshd: %.1f s, assumed: %t", w.LastS, w.TimeAssumed)
	}
	if !strings.Contains(strings.Join(p.Notes, " "), "read from the registry too") {
		t.Errorf("hosts overtake the seed at an assumed speed, but the notes are %q", p.Notes)
	}
}

func TestFullLinkGivesAKnownTime(t *testing.T) {
	inA, inB := withNear(transfer(1, false, 20, 0, 0), 20e6), withNear(transfer(10, true, 0.5, 0.5, 0), 20e6)
	p, text := twoSites(t, transfer(2, true, 0, 0, 12), inA, inB)
	if now := p.AsItIs; now.LastS < 24 || now.LastS > 30 || now.TimeAssumed || !strings.Contains(p.Advice, "link into b") {
		t.Errorf("%.1f s, assumed: %t, advice %q, of\n%s", now.LastS, now.TimeAssumed, p.Advice, text)
	}
	if !p.Without.TimeAssumed {
		t.Error("the time without meshd counts as known, although the zone of the registry is assumed")
	}
	if p = mustPlan(t, strings.Replace(text, "    zone: \"a\"\n", "", 1)); p.Without.TimeAssumed {
		t.Error("the time without meshd is still assumed after the zone of the registry was confirmed")
	}
}

func TestOnlyAFullLinkHasAKnownSpeed(t *testing.T) {
	limited := transfer(10, true, 0, 0, 1)
	limited.Download = 1e6
	fastPeer := withNear(transfer(10, true, 1, 0, 0), 20e6)
	for _, tc := range []struct {
		name       string
		seed, host traffic
		want       rate
	}{
		{"a few bytes", transfer(10, true, 0, 0, 0.001), fastPeer, rate{assumedEgress, 0, false}},
		{"short transfers", transfer(1, false, 0, 0, 10), fastPeer, rate{assumedEgress, 1e6, false}},
		{"at a limit", limited, fastPeer, rate{assumedEgress, 1e6, false}},
		{"the link of the seed may be as slow", transfer(10, true, 0, 0, 1), transfer(10, true, 1, 0, 0), rate{1e6, 1e6, false}},
		{"full", transfer(4, true, 0, 0, 1), fastPeer, rate{1e6, 1e6, true}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := survey{Hosts: hosts{{Seed: true, Traffic: tc.seed}, {Traffic: tc.host}}}
			if err := json.Unmarshal([]byte(`{"zones": [{}]}`), &s); err != nil {
				t.Fatal(err)
			}
			if got := s.egress(); got != tc.want {
				t.Errorf("got %+v, want %+v", got, tc.want)
			}
		})
	}
}
