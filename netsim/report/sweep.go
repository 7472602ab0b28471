//go:build !lean

package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/meshd-project/meshd/netsim/quantity"
)

// sweptFigures are the figures that get a chart in the picture of a sweep.
var sweptFigures = []struct {
	heading, unit string
	of            func(*Result) float64
}{
	{"Time until the last host has the image", " s", func(r *Result) float64 { return r.EndS }},
	{"Longest single pull", " s", func(r *Result) float64 { return r.LastS }},
	{"Copies that the registry sent", "", func(r *Result) float64 { return r.OriginCopies }},
	{"Copies that entered the zone with the most", "", func(r *Result) float64 { return r.ZoneCopiesMax }},
}

// sweepPicture draws figures against the swept value. The runs of a group differ only in their seed.
func sweepPicture(groups [][]*Result) picture {
	axis := newSweepAxis(groups)
	lines := sweepLines(groups)
	var cells []band
	for _, f := range sweptFigures {
		chart := newChart("", "")
		for i, line := range lines {
			style, _ := lineStyle(i)
			addPoints(chart, line.points(axis, f.of), style)
		}
		axis.apply(&chart.X)
		chart.Y.Max = cmp.Or(1.1*max(chart.Y.Max, 0), 1)
		chart.Y.Tick.Marker = ticks(5, f.unit)
		heading := textBand(f.heading, sans(10.5, ink), columnWidth(2))
		cells = append(cells, band{2.6 * vg.Inch, func(c draw.Canvas) {
			heading.draw(c)
			chart.Draw(draw.Crop(c, 0, 0, 12, -heading.height-4))
		}})
	}
	caption := groups[0][0].Caption
	p := newPicture("Results by "+caption.Swept.Field, append([]string{caption.Scenario}, sweepNotes(groups, axis)...)...)
	p = append(p, inColumns(2, cells)...)
	return append(p, legend(sweepLegend(lines))...)
}

// sweepNotes returns what a reader cannot see in the charts.
func sweepNotes(groups [][]*Result, axis sweepAxis) []string {
	var notes []string
	if axis.logarithmic {
		notes = append(notes, "The horizontal axis is logarithmic.")
	}
	if seeds := len(groups[0]); seeds > 1 {
		notes = append(notes, fmt.Sprintf("Each point is the median of %d random seeds.", seeds))
	}
	var failed []string
	for _, g := range groups {
		if slices.ContainsFunc(g, func(r *Result) bool { return r.Failed > 0 }) {
			failed = append(failed, g[0].Caption.Variant)
		}
	}
	if len(failed) > 0 {
		notes = append(notes, "The times leave out hosts that failed, with "+strings.Join(failed, "; "))
	}
	return notes
}

// sweepLine has the groups of runs that differ only in the swept value.
type sweepLine struct {
	name   string
	groups [][]*Result
}

// sweepLines divides the groups into lines, in the order in which these first appear.
func sweepLines(groups [][]*Result) []sweepLine {
	var lines []sweepLine
	for _, g := range groups {
		name := g[0].Caption.Swept.Others
		i := slices.IndexFunc(lines, func(l sweepLine) bool { return l.name == name })
		if i < 0 {
			i = len(lines)
			lines = append(lines, sweepLine{name: name})
		}
		lines[i].groups = append(lines[i].groups, g)
	}
	return lines
}

// points returns the median of a figure for each swept value, from left to right.
func (l sweepLine) points(axis sweepAxis, of func(*Result) float64) plotter.XYs {
	var points plotter.XYs
	for _, g := range l.groups {
		points = append(points, plotter.XY{X: axis.place(g[0].Caption.Swept.Value), Y: quantile(sortedFigures(g, of), 0.5)})
	}
	slices.SortStableFunc(points, func(a, b plotter.XY) int { return cmp.Compare(a.X, b.X) })
	return points
}

// addPoints draws a dot for each point, and a line through them.
func addPoints(chart *plot.Plot, points plotter.XYs, style draw.LineStyle) {
	dot := draw.GlyphStyle{Color: style.Color, Radius: 2.5, Shape: draw.CircleGlyph{}}
	chart.Add(&plotter.Line{XYs: points, LineStyle: style}, &plotter.Scatter{XYs: points, GlyphStyle: dot})
}

// sweepLegend names the lines. A single line needs no name.
func sweepLegend(lines []sweepLine) []legendEntry {
	if len(lines) == 1 {
		return nil
	}
	var entries []legendEntry
	for i, line := range lines {
		style, own := lineStyle(i)
		if !own {
			return append(entries, legendEntry{fmt.Sprintf("further lines: %d", len(lines)-i), style})
		}
		entries = append(entries, legendEntry{line.name, style})
	}
	return entries
}

// sweepAxis places the swept values. Amounts stand where their size puts them. Other values, such as
// the names of zones, stand at equal distances.
type sweepAxis struct {
	marks       []plot.Tick // one for each value, from left to right
	logarithmic bool
}

func newSweepAxis(groups [][]*Result) sweepAxis {
	var values []string
	for _, g := range groups {
		if v := g[0].Caption.Swept.Value; !slices.Contains(values, v) {
			values = append(values, v)
		}
	}
	var a sweepAxis
	for _, v := range values {
		amount, ok := amountOf(v)
		if !ok {
			return evenAxis(values)
		}
		a.marks = append(a.marks, plot.Tick{Value: amount, Label: v})
	}
	slices.SortStableFunc(a.marks, func(a, b plot.Tick) int { return cmp.Compare(a.Value, b.Value) })
	lowest, highest := a.marks[0].Value, a.marks[len(a.marks)-1].Value
	a.logarithmic = lowest > 0 && highest > farApart*lowest
	return a
}

func evenAxis(values []string) sweepAxis {
	var a sweepAxis
	for i, v := range values {
		a.marks = append(a.marks, plot.Tick{Value: float64(i), Label: v})
	}
	return a
}

// amountOf returns the size of a value with or without a unit. It returns false for a word.
func amountOf(value string) (float64, bool) {
	text := []byte(strings.ReplaceAll(value, " ", ""))
	if n, err := strconv.ParseFloat(value, 64); err == nil {
		return n, plotter.CheckFloats(n) == nil
	}
	if d := new(quantity.Duration); d.UnmarshalText(text) == nil {
		return float64(*d), true
	}
	if b := new(quantity.Bytes); b.UnmarshalText(text) == nil {
		return float64(*b), true
	}
	if r := new(quantity.Rate); r.UnmarshalText(text) == nil {
		return float64(*r), true
	}
	var s quantity.Share
	err := s.UnmarshalText(text)
	return float64(s), err == nil
}

// place returns where a swept value stands.
func (a sweepAxis) place(value string) float64 {
	return a.marks[slices.IndexFunc(a.marks, func(m plot.Tick) bool { return m.Label == value })].Value
}

// sweepAxisWidth is a little less than the length of the axis in a picture.
var sweepAxisWidth = columnWidth(2) - 100

// apply sets the range, scale and marks of a chart's axis. It leaves out each label that would touch
// the one before.
func (a sweepAxis) apply(axis *plot.Axis) {
	axis.Min, axis.Max = a.marks[0].Value, a.marks[len(a.marks)-1].Value
	if axis.Min == axis.Max { // one amount, written in several ways
		axis.Max = axis.Min + max(axis.Min, 1)
	}
	if a.logarithmic {
		axis.Scale = plot.LogScale{}
	}
	marks := slices.Clone(a.marks)
	var free vg.Length // where the previous label ends
	for i, m := range marks {
		label := wrap(m.Label, axis.Tick.Label, sweepAxisWidth/2)[0]
		middle, half := vg.Length(axis.Norm(m.Value))*sweepAxisWidth, axis.Tick.Label.Width(label)/2
		if i > 0 && middle-half < free {
			marks[i].Label = ""
			continue
		}
		marks[i].Label = label
		free = middle + half + 2
	}
	axis.Tick.Marker = plot.ConstantTicks(marks)
}
