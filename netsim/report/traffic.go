//go:build !lean

package report

import (
	"cmp"
	"fmt"
	"image/color"
	"maps"
	"math"
	"slices"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/meshd-project/meshd/netsim/quantity"
)

// Traffic is drawn with a chart for each source or link, each with a scale of its own. On a common
// scale, one burst from the registry would flatten the thin links, and equal links would hide each other.

// series is the traffic from one source, or on one link.
type series struct {
	name     string
	rates    []float64 // bytes a second, with one value for each BinS
	capacity float64   // bytes a second; 0 if there is no limit
	color    color.RGBA
}

func (s series) bytes() (sum float64) {
	for _, rate := range s.rates {
		sum += rate * BinS
	}
	return math.Round(sum)
}

const ownScales = "Each chart has its own scale."

// sourcesPicture draws the bytes that all nodes receive over time, in the colours of the web page.
func sourcesPicture(about string, r *Result) picture {
	return append(newPicture("Where the bytes came from", about, ownScales), trafficCharts([]series{
		{name: "From the registry", rates: r.Series["origin"], color: palette[1]},
		{name: "From other zones", rates: r.Series["other_zone"], color: palette[0]},
		{name: "From the same zone", rates: r.Series["zone"], color: palette[2]},
	})...)
}

// maxLinks is the maximum number of links in a picture. If there are more, those with the most bytes
// are drawn.
const maxLinks = 16

// linksPicture draws the load of the shared links over time.
func linksPicture(about string, r *Result) picture {
	var links []series
	for _, name := range slices.Sorted(maps.Keys(r.Pipes)) {
		links = append(links, linkSeries(r, name))
	}
	note := ownScales
	switch {
	case len(links) == 0:
		note = "No bytes have crossed a shared link."
	case len(links) > maxLinks:
		note += fmt.Sprintf(" These are the %d of %d links that carried most.", maxLinks, len(links))
		slices.SortStableFunc(links, func(a, b series) int { return cmp.Compare(b.bytes(), a.bytes()) })
		links = links[:maxLinks]
	}
	slices.SortFunc(links, func(a, b series) int { return compareNumbered(a.name, b.name) })
	return append(newPicture("Load of the shared links", about, note), trafficCharts(links)...)
}

// compareNumbered compares names so that site2 comes before site10.
func compareNumbered(a, b string) int {
	const digits = "0123456789"
	stems := cmp.Compare(strings.TrimRight(a, digits), strings.TrimRight(b, digits))
	return cmp.Or(stems, cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}

// linkSeries returns the traffic on the link that has this name in the result.
func linkSeries(r *Result, name string) series {
	s := series{name: "Link " + name, rates: r.Pipes[name], color: palette[0]}
	if node, ok := strings.CutPrefix(name, "origin limit of "); ok {
		s.name = "Reads of " + node + " from the registry"
		s.color = palette[1]
	}
	switch name {
	case "origin":
		s.name = "Link out of the registry"
		s.color = palette[1]
	case "processors":
		s.name = "Shared processors"
	}
	for _, l := range r.Links {
		if l.Name == name && l.Peak > 0 && len(s.rates) > 0 {
			s.capacity = slices.Max(s.rates) / l.Peak
		}
	}
	return s
}

// Sizes of the charts of traffic.
const (
	maxRows     = 6 // more charts than this get two columns
	chartHeight = 1.05 * vg.Inch
	scaleWidth  = vg.Length(56) // for the labels of the rates, so that the time axes of all charts line up
)

// trafficCharts returns a heading and a chart for each series. All have the same time axis.
func trafficCharts(all []series) []band {
	columns, bins := 1, 1
	if len(all) > maxRows {
		columns = 2
	}
	var headings, charts []band
	for _, s := range all {
		bins = max(bins, len(s.rates))
	}
	for _, s := range all {
		chart := s.chart(bins)
		chart.X.Tick.Marker = ticks(float64(10/columns), " s")
		headings = append(headings, textBand(s.heading(), sans(10.5, ink), columnWidth(columns)))
		charts = append(charts, band{chartHeight, func(c draw.Canvas) {
			labels := chart.DataCanvas(c).Min.X - c.Min.X
			chart.Draw(draw.Crop(c, max(scaleWidth-labels, 0), 0, 0, 0))
		}})
	}
	var rows []band
	chartRows := inColumns(columns, charts)
	for i, heading := range inColumns(columns, headings) {
		rows = append(rows, space(6), heading, space(3), chartRows[i])
	}
	return rows
}

// heading returns the name of the series with its figures. It uses non-breaking spaces within each
// figure.
func (s series) heading() string {
	unbroken := strings.NewReplacer(" ", "\u00a0").Replace
	heading := s.name + ": " + unbroken(quantity.Bytes(s.bytes()).String())
	if s.capacity > 0 {
		unit, perUnit := bitUnit(s.capacity)
		heading += ", " + unbroken("capacity "+number(s.capacity/perUnit, 3)+" "+unit)
	}
	return heading
}

// highest returns the highest rate of the series, 0 if it has none.
func (s series) highest() (highest float64) {
	for _, rate := range s.rates {
		highest = max(highest, rate)
	}
	return highest
}

// chart draws the rates as steps. The time axis has the given number of bins, and the rate is 0
// after the last value.
func (s series) chart(bins int) *plot.Plot {
	highest := cmp.Or(s.highest(), 1e6/8)
	unit, perUnit := bitUnit(highest)
	points := make(plotter.XYs, bins+1)
	for k := range points {
		points[k].X = float64(k) * BinS
	}
	for k, rate := range s.rates {
		points[k].Y = rate / perUnit
	}
	chart := newChart("", "")
	chart.Add(&plotter.Line{
		XYs: points, StepStyle: plotter.PostStep, LineStyle: draw.LineStyle{Color: s.color, Width: 1.25},
		FillColor: color.NRGBA{s.color.R, s.color.G, s.color.B, 50},
	})
	chart.Y.Max = 1.1 * highest / perUnit
	chart.Y.Tick.Marker = ticks(3, " "+unit)
	return chart
}

// bitUnit returns the unit in which people give a rate of this size, and its bytes a second.
func bitUnit(bytesPerSecond float64) (name string, perUnit float64) {
	switch bits := math.Round(8 * bytesPerSecond); {
	case bits >= 1e9:
		return "Gbit/s", 1e9 / 8
	case bits >= 1e6:
		return "Mbit/s", 1e6 / 8
	}
	return "kbit/s", 1e3 / 8
}
