//go:build !lean

package report

import (
	"image/color"
	"math"
	"strconv"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// Colours of everything but the data.
var (
	ink   = color.RGBA{28, 36, 48, 255}
	grey  = color.RGBA{102, 112, 124, 255}
	faint = color.RGBA{226, 230, 234, 255}
)

// palette has colours that the colour-blind can tell apart (Okabe and Ito 2008). It leaves out their
// yellow, which is hard to see on white.
var palette = []color.RGBA{
	{0, 114, 178, 255},
	{213, 94, 0, 255},
	{0, 158, 115, 255},
	{204, 121, 167, 255},
	{230, 159, 0, 255},
	{86, 180, 233, 255},
	{0, 0, 0, 255},
}

// dashes are the line styles. The first lines have the first style, each in another colour. When
// the colours are used up, they start again with the next style.
var dashes = [][]vg.Length{nil, {7, 3}, {2, 2}, {7, 2, 2, 2}}

// lineStyle returns the style of line i of a chart. It returns false if the styles are used up.
func lineStyle(i int) (draw.LineStyle, bool) {
	if i >= len(palette)*len(dashes) {
		return draw.LineStyle{Color: color.Gray{190}, Width: 0.75}, false
	}
	return draw.LineStyle{Color: palette[i%len(palette)], Width: 1.75, Dashes: dashes[i/len(palette)]}, true
}

// sans returns the style of a text that hangs below and to the right of its position.
func sans(size vg.Length, c color.Color) text.Style {
	return text.Style{
		Color: c, Font: font.Font{Typeface: "Liberation", Variant: "Sans", Size: size},
		YAlign: draw.YTop, Handler: plot.DefaultTextHandler,
	}
}

// newChart returns an empty chart whose axes begin at 0. x and y are their labels, and may be "".
func newChart(x, y string) *plot.Plot {
	p := plot.New()
	p.X.Label.Text, p.Y.Label.Text = x, y
	for _, a := range []*plot.Axis{&p.X, &p.Y} {
		a.Min, a.Padding, a.Color = 0, 0, grey
		a.Label.TextStyle.Font, a.Label.TextStyle.Color = sans(10, grey).Font, grey
		a.Label.Padding = 4
		a.Tick.Label.Font, a.Tick.Label.Color = sans(9, grey).Font, grey
		a.Tick.Color, a.Tick.Length = grey, 4
		a.Tick.Marker = ticks(10, "")
	}
	grid := plotter.NewGrid()
	grid.Vertical.Color, grid.Horizontal.Color = faint, faint
	p.Add(grid)
	return p
}

// ticks returns marks at multiples of 1, 2 or 5 times a power of ten. They divide an axis into at most
// so many steps, and their labels end with unit.
func ticks(steps float64, unit string) plot.TickerFunc {
	return func(from, to float64) []plot.Tick {
		step := math.Pow(10, math.Floor(math.Log10(max(to-from, 1e-9)/steps)))
		for _, factor := range []float64{2, 2.5, 2} { // 2, 5 and 10 times the power
			if (to-from)/step >= steps+1 {
				step *= factor
			}
		}
		var marks []plot.Tick
		for i := math.Ceil(from / step); i*step <= to; i++ {
			marks = append(marks, plot.Tick{Value: i * step, Label: number(i*step, 6) + unit})
		}
		return marks
	}
}

// logTicks returns marks at 1, 2 and 5 times the powers of ten.
func logTicks(from, to float64) []plot.Tick {
	var marks []plot.Tick
	for power := math.Floor(math.Log10(from)); power <= math.Log10(to); power++ {
		for _, factor := range []float64{1, 2, 5} {
			if v := factor * math.Pow(10, power); from <= v && v <= to {
				marks = append(marks, plot.Tick{Value: v, Label: number(v, 6)})
			}
		}
	}
	return marks
}

// number returns v with at most so many significant digits, and without an exponent.
func number(v float64, digits int) string {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', digits, 64), 64)
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}
