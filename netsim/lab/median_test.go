package lab

import (
	"testing"

	"github.com/meshd-project/meshd/netsim/report"
)

// Median returns the median of each figure over several runs, while a failure in any run shows.
func TestMedian(t *testing.T) {
	run := func(last, first, cpu, copies float64, failed int) *Result {
		return &Result{Result: report.Result{LastS: last, FirstByteS: first, OriginCopies: copies, Failed: failed}, CPUS: cpu}
	}
	runs := []*Result{run(9, 1, 20, 1.29, 0), run(5, 3, 10, 1, 1), run(7, 2, 30, 1, 0)}
	r := Median(runs)
	if r.Runs != 3 || r.LastS != 7 || r.FirstByteS != 2 || r.CPUS != 20 || r.OriginCopies != 1 {
		t.Errorf("got %d runs, last %v, first byte %v, CPU %v, copies %v", r.Runs, r.LastS, r.FirstByteS, r.CPUS, r.OriginCopies)
	}
	if r.OriginCopiesMost != 1.29 || r.Failed != 1 {
		t.Errorf("the worst run had %v copies and %d failures", r.OriginCopiesMost, r.Failed)
	}
	if runs[2].CPUS != 30 || runs[2].Failed != 0 {
		t.Error("a run has changed")
	}
}

func TestEachZoneHasItsOwnMedian(t *testing.T) {
	run := func(wide, thin float64) *Result {
		return &Result{Result: report.Result{LastS: thin, ZoneTimes: []report.ZoneTime{{LastS: wide}, {LastS: thin}}}}
	}
	runs := []*Result{run(2, 10), run(9, 20), run(3, 30)}
	if got := Median(runs).ZoneTimes; got[0].LastS != 3 || got[1].LastS != 20 {
		t.Errorf("got %v", got)
	}
	if runs[1].ZoneTimes[0].LastS != 9 {
		t.Error("a run has changed")
	}
}
