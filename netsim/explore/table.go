package explore

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/meshd-project/meshd/internal/safetext"
)

// Failed returns the verdicts with a broken promise.
func Failed(verdicts []Verdict) []Verdict {
	return only(verdicts, func(v Verdict) bool { return len(v.Broken) > 0 })
}

func only(verdicts []Verdict, keep func(Verdict) bool) []Verdict {
	return slices.DeleteFunc(slices.Clone(verdicts), func(v Verdict) bool { return !keep(v) })
}

// hasUsualUplinks reports whether a verdict is not of the family slow-uplinks. That family needs
// several copies to be in time, which would hide a rise of a few per cent in the other families.
func hasUsualUplinks(v Verdict) bool { return v.Family != slowUplinks.name }

// WriteTable writes a line for each verdict with a breach, a late zone or a slow site, a table with a
// row for each family, and the score.
func WriteTable(w io.Writer, verdicts []Verdict) error {
	for _, v := range verdicts {
		if len(v.Broken)+len(v.Conflicts)+len(v.LateZones)+len(v.slowSites()) == 0 {
			continue
		}
		if _, err := safetext.Fprintf(w, "%s: %v\n", v.Scenario, v); err != nil {
			return err
		}
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(t, "\nfamily\tfleets\tbroken\t")
	for _, p := range promises {
		fmt.Fprint(t, p.heading(), "\t")
	}
	fmt.Fprintln(t, "conflict\tmost copies\tlongest/direct\tworst\tlongest/bound\tmean copies\tmean time\tlate zone\tsite/proxy\tworst\tslow site\t")
	for _, name := range Families() {
		writeRow(t, name, only(verdicts, func(v Verdict) bool { return v.Family == name }))
	}
	if sound := only(verdicts, func(v Verdict) bool { return !v.Faults }); len(sound) < len(verdicts) {
		writeRow(t, "without faults", sound)
	}
	if usual := only(verdicts, hasUsualUplinks); len(usual) < len(verdicts) {
		writeRow(t, "without "+slowUplinks.name, usual)
	}
	writeRow(t, "all", verdicts)
	safetext.Fprintf(t, "\nscore: %v\n", ScoreOf(verdicts))
	return t.Flush()
}

// heading returns the heading of the promise's column in the table.
func (p Promise) heading() string {
	if p == NothingInVain {
		return "unneeded"
	}
	return string(p)
}

// writeRow writes how many verdicts break each promise, the most copies from the registry where the
// promises do not conflict, how long the longest pull took, and the score.
func writeRow(t io.Writer, name string, verdicts []Verdict) {
	if len(verdicts) == 0 {
		return
	}
	safetext.Fprintf(t, "%s\t%d\t%d\t", name, len(verdicts), len(Failed(verdicts)))
	for _, p := range promises {
		fmt.Fprint(t, len(only(verdicts, func(v Verdict) bool { return breaks(v.Broken, p) })), "\t")
	}
	conflicts, copies := 0, 0.0
	var overDirect, overBound []float64
	for _, v := range verdicts {
		if len(v.Conflicts) > 0 {
			conflicts++
		}
		if !breaks(v.Conflicts, OneCopy) {
			copies = max(copies, v.OriginCopies)
		}
		overDirect, overBound = append(overDirect, v.LastS/v.DirectS), append(overBound, v.LastS/v.BoundS)
	}
	safetext.Fprintf(t, "%d\t%.2f\t%.2f\t%.2f\t%.2f\t",
		conflicts, copies, median(overDirect), slices.Max(overDirect), median(overBound))
	s := ScoreOf(verdicts)
	safetext.Fprintf(t, "%.3f\t%.2f\t%d\t", s.Copies, s.OverDirect, s.Late)
	if s.OverProxy == 0 {
		fmt.Fprint(t, "-\t-\t-\t\n")
		return
	}
	safetext.Fprintf(t, "%.2f\t%.2f\t%d\t\n", s.OverProxy, s.WorstOverProxy, s.SlowSites)
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
