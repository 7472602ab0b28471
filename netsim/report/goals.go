package report

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"text/tabwriter"
	"time"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/netsim/quantity"
)

// Goals are the highest values that the figures of a Result may have. A field that is not set is
// no goal. If at least one field is set, there must also be no wrong bytes.
//
// Figures are compared as the table shows them: rounded to three decimals, seconds and per cent to
// two. So "origin_copies: 1.000" is missed from 1.0005 on.
type Goals struct {
	// LastOverBound is how long the longest pull of a judged host may take, as a multiple of the bound
	// (Result.BoundS). LastOverBoundPlus is how much longer than the bound it may take.
	LastOverBound     float64           `check:"positive"`
	LastOverBoundPlus quantity.Duration `check:"positive"`
	// LongestWait is for how long a client may get no byte of a layer that it is pulling.
	LongestWait  quantity.Duration
	OriginCopies float64 `check:"positive"`
	// ZoneCopies is how many copies of the image may enter any one zone (Result.ZoneCopiesMax).
	ZoneCopies float64 `check:"positive"`
	// CrossedCopies is how many copies may cross between zones in all (Result.CrossedCopies).
	CrossedCopies float64        `check:"positive"`
	Duplicates    quantity.Share `check:"positive"`
	// Partners and MostPartners are how many partners the median and the busiest host may have.
	Partners, MostPartners int `check:"positive"`
	// Complete demands that every judged host finished, unless it was killed.
	Complete bool
}

// Score is a figure of a run and its goal.
type Score struct {
	Field     string // as in Goals, in snake case
	Got, Goal string // as the table shows them
	Missed    bool
}

// String returns the score as a table shows it: "1.035 <= 1.05", "1.087 > 1.08 !".
func (c Score) String() string {
	switch {
	case c.Missed && c.Goal != "":
		return c.Got + " > " + c.Goal + " !"
	case c.Missed:
		return c.Got + " !"
	case c.Goal != "":
		return c.Got + " <= " + c.Goal
	}
	return c.Got
}

// figure says how a number is rounded before it is shown and compared with its goal.
type figure struct {
	unit     float64 // value of one unit as shown
	decimals int
	suffix   string
}

var (
	ratioFigure   = figure{1, 3, ""}
	secondsFigure = figure{1, 2, " s"}
	percentFigure = figure{0.01, 2, "%"}
	countFigure   = figure{1, 0, ""}
)

func (f figure) text(v float64) string { return fmt.Sprintf("%.*f%s", f.decimals, v/f.unit, f.suffix) }

func (f figure) score(field string, got, goal float64) Score {
	c := Score{Field: field, Got: f.text(got)}
	if goal > 0 {
		c.Goal = f.text(goal)
		shown := func(v float64) float64 { return math.Round(v / f.unit * math.Pow10(f.decimals)) }
		c.Missed = shown(got) > shown(goal)
	}
	return c
}

// scores has the figures of a run that can have a goal. All except the partners are columns of the
// table that WriteGoals writes.
type scores struct{ last, wait, origin, zone, crossed, dup, partners, mostPartners, failed, wrong Score }

func (g Goals) scores(r *Result) scores {
	s := scores{
		last:         ratioFigure.score("last_over_bound", r.LastOverBound, g.LastOverBound),
		wait:         secondsFigure.score("longest_wait", r.LongestWaitS, time.Duration(g.LongestWait).Seconds()),
		origin:       ratioFigure.score("origin_copies", r.OriginCopies, g.OriginCopies),
		zone:         ratioFigure.score("zone_copies", r.ZoneCopiesMax, g.ZoneCopies),
		crossed:      ratioFigure.score("crossed_copies", r.CrossedCopies, g.CrossedCopies),
		dup:          percentFigure.score("duplicates", r.Duplicates, float64(g.Duplicates)),
		partners:     countFigure.score("partners", float64(r.Partners), float64(g.Partners)),
		mostPartners: countFigure.score("most_partners", float64(r.MostPartners), float64(g.MostPartners)),
		failed:       Score{Field: "complete", Got: fmt.Sprint(r.Failed), Missed: g.Complete && (r.Failed > 0 || r.Completed == 0)},
		wrong:        Score{Field: "wrong_bytes", Got: fmt.Sprint(r.WrongBytes), Missed: r.WrongBytes > 0},
	}
	if g.LastOverBoundPlus > 0 {
		plus := secondsFigure.score("last_over_bound_plus", r.LastS-r.BoundS, time.Duration(g.LastOverBoundPlus).Seconds())
		if !s.last.Missed {
			s.last = plus
		}
	}
	return s
}

// Missed returns the goals that a run missed.
func (g Goals) Missed(r *Result) []Score {
	s := g.scores(r)
	var missed []Score
	for _, c := range []Score{s.last, s.wait, s.origin, s.zone, s.crossed, s.dup, s.partners, s.mostPartners, s.failed, s.wrong} {
		if c.Missed {
			missed = append(missed, c)
		}
	}
	return missed
}

// Given reports whether any goal is set.
func (g Goals) Given() bool { return g != Goals{} }

// Scored is a run of meshd with its goals, and runs of rivals for comparison. A rival that cannot
// run the scenario is nil.
type Scored struct {
	Goals  Goals
	Result *Result
	Rivals []*Result
}

// WriteGoals writes runs as a table of figures and goals, followed by the goals that were missed.
// rivals names the columns of Scored.Rivals, if there are any.
func WriteGoals(w io.Writer, rivals []string, rows ...Scored) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(t, "scenario\tnodes\tbound s\tmedian\tp99\tlongest\tlongest/bound\tlongest wait\torigin\tinto a zone\tcrossed\tdup\tfailed\twrong\tcontrol\twall s\t")
	for _, name := range rivals {
		safetext.Fprintf(t, "%s\torigin\t", name)
	}
	fmt.Fprintln(t)
	for _, row := range rows {
		r, s := row.Result, row.Goals.scores(row.Result)
		safetext.Fprintf(t, "%s\t%d\t%.2f\t%.2f\t%.2f\t%.2f\t%v\t%v\t%v\t%v\t%v\t%v\t%v\t%v\t%s\t%.1f\t", r.Scenario, r.Nodes, r.BoundS,
			r.MedianS, r.P99S, r.LastS, s.last, s.wait, s.origin, s.zone, s.crossed, s.dup, s.failed, s.wrong, percentFigure.text(r.MessageShare), r.WallS)
		for _, rival := range row.Rivals {
			if rival == nil {
				fmt.Fprint(t, "-\t-\t")
				continue
			}
			safetext.Fprintf(t, "%.2f\t%.2f\t", rival.LastOverBound, rival.OriginCopies)
		}
		fmt.Fprintln(t)
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("write table: %w", err)
	}
	for _, row := range rows {
		if err := row.writeMissed(w); err != nil {
			return fmt.Errorf("write table: %w", err)
		}
	}
	return nil
}

func (s *Scored) writeMissed(w io.Writer) error {
	if err := s.Result.writeVerdict(w, s.Result.Scenario); err != nil {
		return err
	}
	for _, c := range s.Goals.Missed(s.Result) {
		if _, err := safetext.Fprintf(w, "missed: %s %s: %s, goal %s\n", s.Result.Scenario, c.Field, c.Got, cmp.Or(c.Goal, "0")); err != nil {
			return err
		}
	}
	return nil
}
