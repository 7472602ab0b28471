package explore

import (
	"bytes"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// In the fleets of testdata, something is slow, fails or cannot be reached, and the others must not suffer.
func TestWeakNodesHoldNobodyUp(t *testing.T) {
	testkit.Long(t)
	files, err := filepath.Glob("testdata/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("files %v, error %v", files, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			runs, err := netsim.Find(file)
			if err != nil {
				t.Fatal(err)
			}
			if v, err := Judge(t.Context(), runs[0]); err != nil || len(v.Broken) > 0 {
				t.Errorf("%v, error %v", v, err)
			}
		})
	}
}

func TestEverySeedGivesValidSmallFleets(t *testing.T) {
	fleets, err := Fleets(0, 1000, "")
	if err != nil || len(fleets) != 1000 {
		t.Fatalf("%d fleets, error %v", len(fleets), err)
	}
	sites, err := Fleets(0, 30, manySites.name)
	if err != nil || slices.ContainsFunc(sites, func(f Fleet) bool { return len(f.zones) <= 10 }) {
		t.Fatalf("a fleet of many-sites has few sites, or error %v", err)
	}
	for _, f := range append(fleets, sites...) {
		if _, err := f.Scenario(); err != nil {
			t.Fatalf("%v in\n%s", err, f.File())
		}
		if f.pieces() > maxPieces || f.leastTime() > maxLeastTime {
			t.Errorf("%s has %d pieces and takes %v", f.Name(), f.pieces(), f.leastTime())
		}
		if again, err := Fleets(f.Seed, 1, f.Family); err != nil || !bytes.Equal(f.File(), again[0].File()) {
			t.Errorf("%s cannot be drawn again: error %v", f.Name(), err)
		}
	}
}

func TestFamiliesByNameGiveValidFleets(t *testing.T) {
	for _, family := range byName {
		fleets, err := Fleets(0, 100, family.name)
		if err != nil || len(fleets) != 100 {
			t.Fatalf("%d fleets of %s, error %v", len(fleets), family.name, err)
		}
		for _, f := range fleets {
			if _, err := f.Scenario(); err != nil {
				t.Fatalf("%v in\n%s", err, f.File())
			}
		}
	}
}

func TestFleetsOfOneFamily(t *testing.T) {
	fleets, err := Fleets(4, 2, "thin-sites")
	if err != nil || len(fleets) != 2 || fleets[0].Name() != "thin-sites-9" || fleets[1].Name() != "thin-sites-15" {
		t.Errorf("fleets %v, error %v", fleets, err)
	}
	if _, err := Fleets(1, 1, "large"); err == nil {
		t.Error("an unknown family was accepted")
	}
}

func TestSlowUplinksHaveASlowSeedOrLimitedHosts(t *testing.T) {
	fleets, err := Fleets(1, 30, "slow-uplinks")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range fleets {
		if !slices.ContainsFunc(f.zones, func(z zone) bool {
			return z.seeds > 0 && z.seedLink < z.link || z.hosts > 0 && z.uplink > 0 && z.uplink < z.link
		}) {
			t.Errorf("nothing is slow in\n%s", f.File())
		}
	}
}

func TestUnequalSitesHaveUnequalAndOneSidedLinks(t *testing.T) {
	fleets, err := Fleets(1, 100, unequalSites.name)
	if err != nil {
		t.Fatal(err)
	}
	var unequal, oneSided int
	for _, f := range fleets {
		if slices.ContainsFunc(f.zones, func(z zone) bool { return z.in != f.zones[0].in }) {
			unequal++
		}
		if slices.ContainsFunc(f.zones, func(z zone) bool { return z.out < z.in }) {
			oneSided++
		}
	}
	if unequal < 75 || oneSided < 75 {
		t.Errorf("of 100 fleets, %d have unequal links and %d one-sided ones", unequal, oneSided)
	}
}

func names(list []Breach) []Promise {
	var all []Promise
	for _, b := range list {
		all = append(all, b.Promise)
	}
	return all
}

func TestBreaches(t *testing.T) {
	const (
		seeded   = "zones: [{name: home, hosts: 1, seeds: 1}, {name: far, hosts: 1}, {name: idle, seeds: 1}]\n"
		closed   = "zones: [{name: home, seeds: 1}, {name: far, hosts: 2, unreachable: 100%}]\n"
		unseeded = "zones: [{name: home, hosts: 1}, {name: far, hosts: 1}, {name: idle, seeds: 1}]\n"
	)
	into := func(zone string, copies float64) report.Result {
		return report.Result{IntoZone: map[string]float64{zone: copies}}
	}
	took := func(seconds float64) report.Result {
		return report.Result{Hosts: []report.HostTime{{Name: "far-1", Took: seconds, State: "done"}}}
	}
	for _, tc := range []struct {
		name, text string
		result     report.Result
		want       []Promise
	}{
		{"a host fails", seeded, report.Result{Failed: 1}, []Promise{Complete}},
		{"about one copy", seeded, report.Result{OriginCopies: 1.01}, nil},
		{"more than one copy", seeded, report.Result{OriginCopies: 1.1}, []Promise{OneCopy}},
		{"as much after a fault", seeded + "faults: [{kill_seeds: 1}]", report.Result{OriginCopies: 1.1}, nil},
		{"once into a zone", seeded, into("far", 1), nil},
		{"twice into a zone", seeded, into("far", 2), []Promise{OnceIntoZone}},
		{"once for each host of a closed zone", closed, into("far", 2), nil},
		{"more often than that", closed, into("far", 3), []Promise{OnceIntoZone}},
		{"into a zone that does not pull", seeded, into("idle", 0.5), []Promise{NothingInVain}},
		{"to the only seed", unseeded, into("idle", 1), nil},
		{"back to the registry's seed", seeded, into("home", 0.5), []Promise{NothingInVain}},
		{"back to hosts without a seed", unseeded, into("home", 0.5), nil},
		{"just in time", seeded, took(12.9), nil},
		{"late", seeded, took(13.1), []Promise{InTime}},
		{"as late on busy hosts", seeded + "processors: {wait: 1s, turn: 1s}", took(13.1), nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s, err := spec.Parse("x.yaml", []byte("name: x\nlayers: [{size: 1GB}]\n"+tc.text))
			if err != nil {
				t.Fatal(err)
			}
			direct := took(10)
			tc.result.Bytes = 1e9
			if got := breaches(s, &tc.result, &direct); !slices.Equal(names(got), tc.want) {
				t.Errorf("breaches %v, want %v", got, tc.want)
			}
		})
	}
}

func TestExtraCopiesAreExcusedOnlyIfTheySavedTime(t *testing.T) {
	copies, late := Breach{Promise: OneCopy}, Breach{Promise: InTime}
	for _, tc := range []struct {
		name            string
		broken, waiting []Breach
		conflicts       int
	}{
		{"waiting is late", []Breach{copies}, []Breach{late}, 1},
		{"waiting is in time", []Breach{copies}, nil, 0},
		{"both are late", []Breach{copies, late}, []Breach{late}, 0},
		{"waiting saves no copy", []Breach{copies}, []Breach{copies, late}, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var v Verdict
			v.sort(tc.broken, tc.waiting)
			if len(v.Conflicts) != tc.conflicts || len(v.Broken) != len(tc.broken)-tc.conflicts {
				t.Errorf("broken %v, conflicts %v", v.Broken, v.Conflicts)
			}
		})
	}
}

func TestShrinkKeepsOnlyWhatTheFailureNeeds(t *testing.T) {
	f := Fleet{
		zones:  []zone{{name: "a", hosts: 5, seeds: 2}, {name: "b", hosts: 4}, {name: "c", hosts: 9, seeds: 1}},
		layers: []kB{300, 400_000, 29_000}, wait: time.Second, arrival: "rolling", over: time.Minute,
	}
	before := f.File()
	small := shrink(f, func(f Fleet) bool {
		last := f.zones[len(f.zones)-1]
		return last.name == "c" && last.hosts >= 3 && f.size() >= 100_000 && f.wait > 0
	})
	hosts, seeds := small.nodes()
	if len(small.zones) != 2 || hosts != 3 || seeds != 0 || !slices.Equal(small.layers, []kB{100_000}) ||
		small.arrival != "" || small.wait == 0 {
		t.Errorf("shrunk to\n%s", small.File())
	}
	if !bytes.Equal(f.File(), before) {
		t.Error("the first fleet has changed")
	}
}
