package netsim

import (
	"context"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/netsim/spec"
)

// The most nodes of a small and of a large scenario. Only `meshd sim goals` runs even larger ones.
const smallScenario, largeScenario = 50, 300

func TestGoals(t *testing.T) { testGoalsOfSize(t, 1, smallScenario) }

func TestGoalsOfLargeScenarios(t *testing.T) {
	testkit.Long(t)
	testGoalsOfSize(t, smallScenario+1, largeScenario)
}

// testGoalsOfSize checks that each run of a ready-made scenario with that many nodes reaches its goals.
func testGoalsOfSize(t *testing.T, minNodes, maxNodes int) {
	for _, name := range Ready() {
		runs, err := Find(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range runs {
			if !s.Goals.Given() || s.Nodes() < minNodes || s.Nodes() > maxNodes {
				continue
			}
			t.Run(s.Name, func(t *testing.T) {
				t.Parallel()
				testGoals(t, s)
			})
		}
	}
}

func testGoals(t *testing.T, s *spec.Scenario) {
	r, err := Run(context.Background(), s, Options{Workers: 1})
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
	testkit.Long(t)
	for name, copies := range map[string]float64{"zones-3x50": 1, "zones-3x50-noseed": 1, "zones-3x50-liars": 1.05} {
		runs, err := Find(name)
		if err != nil {
			t.Fatal(err)
		}
		runs[0].Layers[0].Size /= 20
		r, err := Run(t.Context(), runs[0], Options{Workers: 1})
		if err != nil {
			t.Fatal(err)
		}
		if r.Failed > 0 || r.WrongBytes > 0 || r.OriginCopies > copies {
			t.Errorf("%s: %d hosts failed, %d wrong bytes, %v copies", name, r.Failed, r.WrongBytes, r.OriginCopies)
		}
	}
}
