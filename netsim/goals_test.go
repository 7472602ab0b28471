package netsim

import (
	"context"
	"slices"
	"testing"
)

// knownMissed lists the goals that runs are known to miss. A goal that is reached has to be
// removed; none may be added without a reason.
var knownMissed = map[string][]string{
	"table-20 layers[0].size=1.28GB": {"last_over_bound"},
	"zones-3x50":                     {"last_over_bound"},
	"zones-3x50-slow":                {"last_over_bound"},
}

// TestGoals runs scenarios of up to goalNodes nodes, or with -short of up to goalNodesShort.
// `meshd sim goals` runs the larger ones too.
const (
	goalNodes      = 300
	goalNodesShort = 50
)

// Every run of a ready-made scenario reaches its goals, except for those in knownMissed.
func TestGoals(t *testing.T) {
	known := map[string]bool{}
	for _, name := range Ready() {
		runs, err := Find(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range runs {
			known[s.Name] = true
			if !s.Goals.Given() || s.Nodes() > goalNodes || testing.Short() && s.Nodes() > goalNodesShort {
				continue
			}
			t.Run(s.Name, func(t *testing.T) {
				t.Parallel()
				testGoals(t, s)
			})
		}
	}
	for name := range knownMissed {
		if !known[name] {
			t.Errorf("knownMissed names %q, which is not a run", name)
		}
	}
}

func testGoals(t *testing.T, s *Scenario) {
	r, err := s.Run(context.Background(), Options{Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	var missed []string
	for _, c := range s.Goals.Missed(r) {
		missed = append(missed, c.Field)
		if !slices.Contains(knownMissed[s.Name], c.Field) {
			t.Errorf("missed: %s is %v", c.Field, c)
		}
	}
	for _, field := range knownMissed[s.Name] {
		if !slices.Contains(missed, field) {
			t.Errorf("%s is reached: remove it from knownMissed", field)
		}
	}
	if r.LastOverBound < 1 {
		t.Errorf("the last host finished after %.3f of the bound: the bound is wrong", r.LastOverBound)
	}
}
