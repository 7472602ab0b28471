package report

import (
	"encoding/csv"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/meshd-project/meshd/internal/safetext"
)

// timesNote stands below a table. The two times differ if the hosts do not begin together.
const timesNote = "longest: seconds of the longest single pull; last done: seconds from the start until the last host has the image\n"

// WriteTable writes results as a table with one line each, followed by the reasons why hosts gave
// up and why runs stopped early.
func WriteTable(w io.Writer, results ...*Result) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "scenario\tsystem\tnodes\tbound s\tmedian\tp99\tlongest\tlongest/bound\tlast done\torigin\tzone\tcrossed\tdup %\tctl %\tfirst byte\twait\tdone\tfailed\tkilled\twrong\twall s\tpartners\tmost\t")
	for _, r := range results {
		safetext.Fprintf(t, "%s\t%s\t%d\t%.2f\t%.2f\t%.2f\t%.2f\t%.3f\t%.2f\t%.3f\t%.3f\t%.3f\t%.2f\t%.2f\t%.2f\t%.2f\t%d\t%d\t%d\t%d\t%.1f\t%d\t%d\t\n",
			r.Scenario, r.System, r.Nodes, r.BoundS, r.MedianS, r.P99S, r.LastS, r.LastOverBound, r.EndS, r.OriginCopies, r.ZoneCopies,
			r.CrossedCopies, 100*r.Duplicates, 100*r.MessageShare, r.FirstByteS, r.LongestWaitS, r.Completed+r.OthersCompleted, r.Failed, r.Killed, r.WrongBytes, r.WallS,
			r.Partners, r.MostPartners)
	}
	fmt.Fprint(t, timesNote)
	if err := t.Flush(); err != nil {
		return fmt.Errorf("write table: %w", err)
	}
	for _, r := range results {
		if err := r.writeVerdict(w, r.Scenario+", "+r.System); err != nil {
			return fmt.Errorf("write table: %w", err)
		}
	}
	for _, r := range results {
		var title string
		if len(results) > 1 {
			title = r.Scenario + ", " + r.System
		}
		// The runs of sweeps and rollouts have a value in their names.
		if r.Zones > 1 && (len(results) == 1 || strings.Contains(r.Scenario, "=")) {
			if err := r.writeZones(w, title); err != nil {
				return fmt.Errorf("write table: %w", err)
			}
		}
	}
	return nil
}

// writeZones writes a table with the times of each zone and the load of its pipes.
func (r *Result) writeZones(w io.Writer, title string) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t)
	if title != "" {
		safetext.Fprintf(t, "%s\n", title)
	}
	fmt.Fprintln(t, "zone\thosts\tmedian\tlongest\tMB in\tpeak\tMB out\tpeak\tlast done\t")
	for _, z := range r.ZoneTimes {
		in, out := r.link("into "+z.Zone), r.link("out of "+z.Zone)
		safetext.Fprintf(t, "%s\t%d\t%.2f\t%.2f\t%.1f\t%.0f %%\t%.1f\t%.0f %%\t%.2f\t\n", z.Zone, z.Hosts, z.MedianS, z.LastS,
			float64(in.Bytes)/1e6, 100*in.Peak, float64(out.Bytes)/1e6, 100*out.Peak, z.EndS)
	}
	return t.Flush()
}

// link returns the load of a shared link, which is empty if nothing passed it.
func (r *Result) link(name string) LinkLoad {
	for _, l := range r.Links {
		if l.Name == name {
			return l
		}
	}
	return LinkLoad{}
}

// WriteSeeds writes a table with a line for each group of runs that differ only in their seed. Each
// figure is the median, followed by the lowest and the highest.
func WriteSeeds(w io.Writer, groups ...[]*Result) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "scenario\tsystem\tseeds\tbound s\tmedian\tlongest\tlongest/bound\tlast done\torigin\tzone\tcrossed\tdup %\tfailed\t")
	for _, runs := range groups {
		r := runs[0]
		safetext.Fprintf(t, "%s\t%s\t%d\t", r.Scenario, r.System, len(runs))
		for _, f := range []struct {
			format string
			of     func(*Result) float64
		}{
			{"%.2f", func(r *Result) float64 { return r.BoundS }},
			{"%.2f", func(r *Result) float64 { return r.MedianS }},
			{"%.2f", func(r *Result) float64 { return r.LastS }},
			{"%.3f", func(r *Result) float64 { return r.LastOverBound }},
			{"%.2f", func(r *Result) float64 { return r.EndS }},
			{"%.3f", func(r *Result) float64 { return r.OriginCopies }},
			{"%.3f", func(r *Result) float64 { return r.ZoneCopies }},
			{"%.3f", func(r *Result) float64 { return r.CrossedCopies }},
			{"%.2f", func(r *Result) float64 { return 100 * r.Duplicates }},
			{"%.0f", func(r *Result) float64 { return float64(r.Failed) }},
		} {
			all := sortedFigures(runs, f.of)
			low, middle, high := fmt.Sprintf(f.format, all[0]), fmt.Sprintf(f.format, quantile(all, 0.5)), fmt.Sprintf(f.format, all[len(all)-1])
			if low != high {
				middle += " (" + low + " to " + high + ")"
			}
			fmt.Fprint(t, middle, "\t")
		}
		fmt.Fprintln(t)
	}
	fmt.Fprint(t, timesNote)
	return t.Flush()
}

// sortedFigures returns one figure of each run, in ascending order.
func sortedFigures(runs []*Result, of func(*Result) float64) []float64 {
	var all []float64
	for _, r := range runs {
		all = append(all, of(r))
	}
	slices.Sort(all)
	return all
}

// WriteHosts writes the time of each host as CSV, with a header.
func WriteHosts(w io.Writer, results ...*Result) error {
	c := csv.NewWriter(w)
	_ = c.Write([]string{"scenario", "system", "seed", "host", "zone", "arrival_s", "first_byte_s", "took_s", "state"}) // Error returns a failure
	for _, r := range results {
		for _, h := range r.Hosts {
			line := []string{
				safetext.Cell(r.Scenario), r.System, strconv.FormatUint(r.Seed, 10), safetext.Cell(h.Name), safetext.Cell(h.Zone),
				seconds(h.Arrival), "", "", h.State,
			}
			if h.State == "done" {
				line[6], line[7] = seconds(h.First), seconds(h.Took)
			}
			_ = c.Write(line)
		}
	}
	c.Flush()
	if err := c.Error(); err != nil {
		return fmt.Errorf("write times of hosts: %w", err)
	}
	return nil
}

func seconds(s float64) string { return strconv.FormatFloat(s, 'f', 6, 64) }

// writeVerdict writes why hosts gave up and why the run stopped early, if that happened.
func (r *Result) writeVerdict(w io.Writer, name string) error {
	for _, why := range slices.Sorted(maps.Keys(r.GaveUp)) {
		if _, err := safetext.Fprintf(w, "%s: %d hosts gave up: %s\n", name, r.GaveUp[why], why); err != nil {
			return err
		}
	}
	if r.Verdict == nil {
		return nil
	}
	_, err := safetext.Fprintf(w, "%s: %v\n", name, r.Verdict)
	return err
}
