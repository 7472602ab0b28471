package netsim

import (
	"context"
	"testing"
)

// TestGoals runs scenarios of up to goalNodes nodes, or with -short of up to goalNodesShort.
// `meshd sim goals` runs the larger ones too.
const (
	goalNodes      = 300
	goalNodesShort = 50
)

// Every run of a ready-made scenario reaches its goals.
func TestGoals(t *testing.T) {
	for _, name := range Ready() {
		runs, err := Find(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range runs {
			if !s.Goals.Given() || s.Nodes() > goalNodes || testing.Short() && s.Nodes() > goalNodesShort {
				continue
			}
			t.Run(s.Name, func(t *testing.T) {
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
