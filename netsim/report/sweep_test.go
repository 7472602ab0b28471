//go:build !lean

package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gonum.org/v1/plot/plotter"
)

// sweptRuns returns a group of runs with one run for each time.
func sweptRuns(value, others string, ends ...float64) []*Result {
	var runs []*Result
	for _, end := range ends {
		runs = append(runs, &Result{EndS: end, Caption: Caption{Variant: value, Swept: Swept{"link", value, others}}})
	}
	return runs
}

func sweepOver(values ...string) [][]*Result {
	var groups [][]*Result
	for _, v := range values {
		groups = append(groups, sweptRuns(v, "", 1))
	}
	return groups
}

func TestSweptValuesStandWhereTheirSizePutsThem(t *testing.T) {
	for _, row := range []struct {
		name        string
		values      []string
		want        []float64
		logarithmic bool
	}{
		{"counts", []string{"0", "1", "30"}, []float64{0, 1, 30}, false},
		{"rates", []string{"1 Gbit/s", "8 Mbit/s"}, []float64{125e6, 1e6}, true},
		{"sizes", []string{"500 MB", "1.5 GB"}, []float64{5e8, 15e8}, false},
		{"times", []string{"30 s", "1m30s"}, []float64{30e9, 90e9}, false},
		{"shares", []string{"25%", "0.5"}, []float64{0.25, 0.5}, false},
		{"names", []string{"hq", "7", "inf"}, []float64{0, 1, 2}, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			axis := newSweepAxis(sweepOver(row.values...))
			var got []float64
			for _, v := range row.values {
				got = append(got, axis.place(v))
			}
			if !slices.Equal(got, row.want) || axis.logarithmic != row.logarithmic {
				t.Errorf("places %v, logarithmic: %t", got, axis.logarithmic)
			}
		})
	}
}

func TestSweepHasALineOfMediansForEachOtherVariant(t *testing.T) {
	groups := [][]*Result{sweptRuns("4", "near", 9, 1, 2), sweptRuns("4", "far", 5), sweptRuns("2", "near", 3), sweptRuns("2", "far", 6)}
	lines := sweepLines(groups)
	if len(lines) != 2 || lines[0].name != "near" {
		t.Fatalf("lines %v", lines)
	}
	got := lines[0].points(newSweepAxis(groups), func(r *Result) float64 { return r.EndS })
	if want := (plotter.XYs{{X: 2, Y: 3}, {X: 4, Y: 2}}); !slices.Equal(got, want) {
		t.Errorf("points %v, want %v", got, want)
	}
}

func TestSweepSaysWhereHostsFailed(t *testing.T) {
	groups := sweepOver("1", "2")
	groups[1][0].Failed = 1
	if texts := textsOf(sweepPicture(groups)); !slices.Contains(texts, "The times leave out hosts that failed, with 2") {
		t.Errorf("texts %q", texts)
	}
}

func TestTextsOfASweepCoverNothing(t *testing.T) {
	var many []string
	for i := range 40 {
		many = append(many, fmt.Sprint(100+i, " Mbit/s"))
	}
	for _, values := range [][]string{many, {"1 GB", "1000 MB"}, {"a", strings.Repeat("ü", 500), ""}} {
		checkTexts(t, sweepPicture(sweepOver(values...)))
	}
}
