//go:build !lean

package report

import (
	"fmt"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// If the longest pull takes more than farApart times the bound, the time axis is logarithmic. Such an
// axis cannot begin at 0, so it begins at firstSecond or later.
const (
	farApart    = 8
	firstSecond = 1e-3
)

// completionPicture draws the share of the hosts that have finished, over the time of their own pulls,
// and the bound. If some host began late, a chart over the time of the whole rollout comes first. names
// has a name for each result.
func completionPicture(about string, names []string, results []*Result) picture {
	chart := completionChart("seconds since the host began its own pull", results, func(r *Result) []float64 { return r.Curve })
	var entries []legendEntry
	var unnamed legendEntry // for all runs that have no style of their own
	for i, r := range results {
		style, own := lineStyle(i)
		name := names[i]
		if r.Failed > 0 {
			name += fmt.Sprintf(" (failed hosts: %d)", r.Failed)
		}
		if own {
			entries = append(entries, legendEntry{name, style})
		} else {
			unnamed = legendEntry{fmt.Sprintf("further runs: %d", len(results)-len(entries)), style}
		}
	}
	if unnamed.name != "" {
		entries = append(entries, unnamed)
	}
	// The runs of a sweep have bounds of their own.
	if bound := results[0].BoundS; results[len(results)-1].Scenario == results[0].Scenario {
		style := draw.LineStyle{Color: grey, Width: 1, Dashes: []vg.Length{4, 3}}
		chart.Add(&plotter.Line{XYs: plotter.XYs{{X: bound, Y: 0}, {X: bound, Y: 100}}, LineStyle: style})
		entries = append(entries, legendEntry{"least time for the longest pull", style})
	}
	setTimeAxis(&chart.X, results)
	p := newPicture("Hosts that have the image", about)
	if slices.ContainsFunc(results, (*Result).hasLateArrival) {
		rollout := completionChart("seconds since the rollout began", results, func(r *Result) []float64 { return r.Ends })
		rollout.X.Max *= 1.04
		p = append(p, band{3 * vg.Inch, rollout.Draw}, space(12))
	}
	p = append(p, band{4 * vg.Inch, chart.Draw}, space(12))
	return append(p, legend(entries)...)
}

// hasLateArrival reports whether some host began to pull after the start of the scenario.
func (r *Result) hasLateArrival() bool {
	return slices.ContainsFunc(r.Hosts, func(h HostTime) bool { return h.Arrival > 0 })
}

// completionChart returns a chart with a curve for each result. times returns the sorted times at which
// its hosts finished, and label says from when they count.
func completionChart(label string, results []*Result, times func(*Result) []float64) *plot.Plot {
	chart := newChart(label, "")
	chart.Y.Max = 102
	chart.Y.Tick.Marker = ticks(5, " %")
	for i, r := range results {
		if points := completionCurve(times(r), r.Completed+r.Failed); len(points) > 0 {
			style, _ := lineStyle(i)
			chart.Add(&plotter.Line{XYs: points, LineStyle: style})
		}
	}
	return chart
}

// completionCurve returns a step for each host that has finished, in per cent of all hosts.
func completionCurve(times []float64, hosts int) plotter.XYs {
	var points plotter.XYs
	step := 100 / float64(max(hosts, 1))
	for k, t := range times {
		t = max(t, firstSecond)
		points = append(points, plotter.XY{X: t, Y: float64(k) * step}, plotter.XY{X: t, Y: float64(k+1) * step})
	}
	return points
}

// setTimeAxis sets the range and the scale of the axis for the curves of some results.
func setTimeAxis(axis *plot.Axis, results []*Result) {
	bound := results[0].BoundS
	first, last := bound, max(bound, firstSecond)
	for _, r := range results {
		for _, t := range r.Curve {
			first, last = min(first, t), max(last, t)
		}
	}
	axis.Min, axis.Max = 0, 1.04*last
	// On a linear axis, all curves near the bound would look like one line.
	if last > farApart*bound && bound > firstSecond {
		axis.Scale, axis.Tick.Marker = plot.LogScale{}, plot.TickerFunc(logTicks)
		axis.Min, axis.Max = max(first/1.5, firstSecond), 1.2*last
		axis.Label.Text += " (logarithmic)"
	}
}
