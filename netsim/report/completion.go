//go:build !lean

package report

import (
	"fmt"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// If the last host takes more than farApart times the bound, the time axis is logarithmic. Such an
// axis cannot begin at 0, so it begins at firstSecond or later.
const (
	farApart    = 8
	firstSecond = 1e-3
)

// completionPicture draws the share of the hosts that have finished, over time, and the bound. names
// has a name for each result.
func completionPicture(about string, names []string, results []*Result) picture {
	chart := newChart("seconds since the host began to pull", "")
	chart.Y.Max = 102
	chart.Y.Tick.Marker = ticks(5, " %")
	var entries []legendEntry
	var unnamed legendEntry // for all runs that have no style of their own
	for i, r := range results {
		style, own := lineStyle(i)
		if len(r.Curve) > 0 {
			chart.Add(&plotter.Line{XYs: completionCurve(r), LineStyle: style})
		}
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
		entries = append(entries, legendEntry{"least time for the last host", style})
	}
	setTimeAxis(&chart.X, results)
	p := append(newPicture("Hosts that have the image", about), band{4 * vg.Inch, chart.Draw}, space(12))
	return append(p, legend(entries)...)
}

// completionCurve returns a step for each host that has finished, in per cent of all hosts.
func completionCurve(r *Result) plotter.XYs {
	var points plotter.XYs
	step := 100 / float64(max(r.Completed+r.Failed, 1))
	for k, t := range r.Curve {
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
