package netsim

import (
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/netsim/report"
)

func runFile(t *testing.T, name string) *report.Result {
	t.Helper()
	runs, err := Find(name)
	if err != nil {
		t.Fatal(err)
	}
	r, err := Run(t.Context(), runs[0], Options{Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestRegistryStepsInForSlowPeers(t *testing.T) {
	for file, row := range map[string]struct {
		zone    string
		seconds float64
	}{
		"testdata/slow-seed.yaml":         {"a", 12},
		"testdata/head-office-waits.yaml": {"hq", 15},
		"far-registry":                    {"a", 12},
	} {
		if took := slowest(t, runFile(t, file), row.zone); took > row.seconds {
			t.Errorf("%s: zone %s needs %.1f s, want at most %v", file, row.zone, took, row.seconds)
		}
	}
}

// The first host has 280 Mbit/s and needs 17 s. The second has 10 Gbit/s.
func TestFastHostDoesNotWaitForSlowHolder(t *testing.T) {
	if r := runFile(t, "testdata/cliff.yaml"); r.Completed != 2 || r.Curve[0] > 4 {
		t.Errorf("the hosts need %v s, want at most 4 for the fast one", r.Curve)
	}
}

// The layers take turns on a link of 4 Mbit/s, so some get nothing for minutes.
func TestWaitForPeersWaits(t *testing.T) {
	testkit.Long(t)
	if r := runFile(t, "testdata/wait-gives-up.yaml"); r.Failed > 0 || r.OriginCopies != 1 {
		t.Errorf("%d hosts have failed, and the registry has sent %v copies", r.Failed, r.OriginCopies)
	}
}

// Which host races first, and how its race ends, depends on the seed. A direct pull takes 15 s.
func TestRaceLostInSlowStartIsTriedAgain(t *testing.T) {
	runs, err := Find("early-race")
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint64(16) {
		seed := runs[0].Seed + i
		r, err := Run(t.Context(), runs[0], Options{Workers: 1, Seed: seed})
		if err != nil {
			t.Fatal(err)
		}
		if took := slowest(t, r, "c"); took > 30 {
			t.Errorf("seed %d: zone c needs %.1f s, want at most 30", seed, took)
		}
	}
}
