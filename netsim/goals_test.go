package netsim

import (
	"context"
	"testing"
)

// TestGoals runs the scenarios of up to goalNodes nodes, and with -short those of up to
// shortGoalNodes. `meshd sim goals` runs all.
const goalNodes, shortGoalNodes = 300, 50

// Every run of a ready-made scenario reaches its goals.
func TestGoals(t *testing.T) {
	for _, name := range Ready() {
		runs, err := Find(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range runs {
			if !s.Goals.Given() || s.Nodes() > goalNodes {
				continue
			}
			t.Run(s.Name, func(t *testing.T) {
				if testing.Short() && s.Nodes() > shortGoalNodes {
					t.Skipf("simulates %d nodes", s.Nodes())
				}
				t.Parallel()
				testGoals(t, s)
			})
		}
	}
}

func testGoals(t *testing.T, s *Scenario) {
	r, err := s.Run(context.Background(), Options{Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range s.Goals.Missed(r) {
		t.Errorf("missed: %s is %v", c.Field, c)
	}
	if r.LastOverBound < 1 {
		t.Errorf("the last host finished after %.3f of the bound: the bound is wrong", r.LastOverBound)
	}
}

// Meshes in which hosts do not all know each other, with a smaller image than their scenarios have.
func TestLargeMeshesReadOneCopy(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates 150 hosts")
	}
	for name, copies := range map[string]float64{"zones-3x50": 1, "zones-3x50-noseed": 1, "zones-3x50-liars": 1.05} {
		runs, err := Find(name)
		if err != nil {
			t.Fatal(err)
		}
		runs[0].Layers[0].Size /= 20
		r, err := runs[0].Run(t.Context(), Options{Workers: 1})
		if err != nil {
			t.Fatal(err)
		}
		if r.Failed > 0 || r.WrongBytes > 0 || r.OriginCopies > copies {
			t.Errorf("%s: %d hosts failed, %d wrong bytes, %v copies", name, r.Failed, r.WrongBytes, r.OriginCopies)
		}
	}
}
