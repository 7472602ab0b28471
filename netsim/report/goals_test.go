package report

import (
	"bytes"
	"strings"
	"testing"
)

func TestGoalsCompareRoundedFigures(t *testing.T) {
	good := Result{Completed: 3, BoundS: 2, LastS: 2.1, LastOverBound: 1.05, OriginCopies: 1, ZoneCopies: 1, ZoneCopiesMax: 1.005, Duplicates: 0.005}
	all := Goals{LastOverBound: 1.05, OriginCopies: 1, ZoneCopies: 1.005, Duplicates: 0.005, Complete: true}
	for _, tc := range []struct {
		name   string
		goals  Goals
		change func(*Result)
		missed string // field and score
	}{
		{"all reached", all, func(*Result) {}, ""},
		{"no goals", Goals{}, func(r *Result) { *r = Result{LastOverBound: 9, OriginCopies: 9, Duplicates: 0.9, Failed: 3} }, ""},
		{"rounds to the goal", all, func(r *Result) { r.OriginCopies, r.Duplicates = 1.00049, 0.005049 }, ""},
		{"rounds past the goal", all, func(r *Result) { r.OriginCopies = 1.00051 }, "origin_copies 1.001 > 1.000 !"},
		{"last", all, func(r *Result) { r.LastOverBound = 1.0506 }, "last_over_bound 1.051 > 1.050 !"},
		{"mean reached, a zone not", all, func(r *Result) { r.ZoneCopiesMax = 1.1 }, "zone_copies 1.100 > 1.005 !"},
		{"duplicates", all, func(r *Result) { r.Duplicates = 0.00506 }, "duplicates 0.51% > 0.50% !"},
		{"partners", Goals{Partners: 45}, func(r *Result) { r.Partners, r.MostPartners = 46, 99 }, "partners 46 > 45 !"},
		{"the busiest host", Goals{MostPartners: 98}, func(r *Result) { r.Partners, r.MostPartners = 46, 99 }, "most_partners 99 > 98 !"},
		{"one failed", all, func(r *Result) { r.Failed = 1 }, "complete 1 !"},
		{"nobody there", all, func(r *Result) { r.Completed = 0 }, "complete 0 !"},
		{"wrong bytes are never allowed", Goals{Complete: true}, func(r *Result) { r.WrongBytes = 7 }, "wrong_bytes 7 !"},
		{"beyond the bound", Goals{LastOverBoundPlus: 1e8}, func(r *Result) { r.LastS = 2.106 }, "last_over_bound_plus 0.11 s > 0.10 s !"},
		{"just not beyond the bound", Goals{LastOverBoundPlus: 1e8}, func(*Result) {}, ""},
		{"ratio and span", Goals{LastOverBound: 1.01, LastOverBoundPlus: 1e8}, func(*Result) {}, "last_over_bound 1.050 > 1.010 !"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := good
			tc.change(&r)
			var got []string
			for _, c := range tc.goals.Missed(&r) {
				got = append(got, c.Field+" "+c.String())
			}
			if text := strings.Join(got, ", "); text != tc.missed {
				t.Errorf("missed %q, want %q", text, tc.missed)
			}
		})
	}
}

func TestWriteGoals(t *testing.T) {
	reached := Scored{
		Goals:  Goals{OriginCopies: 1},
		Result: &Result{Scenario: "reached", OriginCopies: 1, LastOverBound: 1.2, Completed: 1},
		Rivals: []*Result{{LastOverBound: 20, OriginCopies: 20}, nil},
	}
	missed := Scored{
		Goals:  Goals{LastOverBound: 1.1},
		Result: &Result{Scenario: "missed", LastOverBound: 1.2, Verdict: &StalledError{Why: "nobody knows"}},
		Rivals: []*Result{nil, nil},
	}
	var b bytes.Buffer
	if err := WriteGoals(&b, []string{"direct", "tree"}, reached, missed); err != nil {
		t.Fatal(err)
	}
	var lines [][]string
	for line := range strings.Lines(b.String()) {
		lines = append(lines, strings.Fields(line))
	}
	for i, want := range []string{
		"scenario nodes bound s median p99 longest longest/bound longest wait origin into a zone crossed dup failed wrong control wall s direct origin tree origin",
		"reached 0 0.00 0.00 0.00 0.00 1.200 0.00 s 1.000 <= 1.000 0.000 0.000 0.00% 0 0 0.00% 0.0 20.00 20.00 - -",
		"missed 0 0.00 0.00 0.00 0.00 1.200 > 1.100 ! 0.00 s 0.000 0.000 0.000 0.00% 0 0 0.00% 0.0 - - - -",
		"missed: stopped at 0s: nobody knows",
		"missed: missed last_over_bound: 1.200, goal 1.100",
	} {
		if i >= len(lines) || strings.Join(lines[i], " ") != want {
			t.Errorf("line %d is not %q in:\n%s", i, want, &b)
		}
	}
}
