package plan

import (
	_ "embed" // for the page
	"fmt"
	"html/template"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/netsim/quantity"
)

//go:embed report.html
var page string

// Size of the area in which curves are drawn; report.html has the same.
const (
	chartWidth  = 800
	chartHeight = 200
)

// curve is the share of the hosts that are done, over time.
type curve struct{ Name, Points string }

type tick struct {
	X     float64
	Label string
}

// matrix is the traffic between zones in one case.
type matrix struct {
	Name string
	Rows []matrixRow
}

type matrixRow struct {
	From, Capacity string
	Cells          []matrixCell
}

type matrixCell struct {
	Bytes   string
	Crosses bool    // they pass a link between sites
	Shade   float64 // their share of the most that cross in any cell of the plan
}

// WriteHTML writes the plan as a page that needs no other file. scenario is the text of its
// scenario file, and may be nil.
func (p *Plan) WriteHTML(w io.Writer, scenario []byte) error {
	t, err := template.New("report").Funcs(template.FuncMap{"rate": bitRate}).Parse(page)
	if err != nil {
		return err
	}
	curves, ticks := p.chart()
	return t.Execute(w, map[string]any{
		"Plan": p, "Title": p.title(), "Rows": p.rows(), "Curves": curves, "Ticks": ticks, "Matrices": p.matrices(),
		"Scenario": string(scenario),
	})
}

// chart returns a curve for each case. The time axis is logarithmic, because hosts may take a hundred
// times as long without meshd.
func (p *Plan) chart() (curves []curve, ticks []tick) {
	const earliest = 0.1 // seconds
	low, high := math.Inf(1), math.Inf(-1)
	for _, c := range p.cases() {
		for _, s := range c.result.Curve {
			low, high = min(low, math.Log10(max(s, earliest))), max(high, math.Log10(max(s, earliest)))
		}
	}
	if low > high {
		return nil, nil
	}
	low, high = math.Floor(low), math.Floor(high)+1
	x := func(s float64) float64 {
		return math.Round(chartWidth * (math.Log10(max(s, earliest)) - low) / (high - low))
	}
	for e := low; e <= high; e++ {
		for _, m := range []float64{1, 2, 5} {
			if s := m * math.Pow(10, e); x(s) <= chartWidth {
				ticks = append(ticks, tick{x(s), fmt.Sprintf("%.6g", s)})
			}
		}
	}
	for _, c := range p.cases() {
		var points strings.Builder
		n := len(c.result.Curve)
		for i, s := range c.result.Curve {
			fmt.Fprintf(&points, "%g,%d %[1]g,%[3]d ", x(s), chartHeight*(n-i)/n, chartHeight*(n-i-1)/n)
		}
		name := c.Name
		if c.TimeAssumed {
			name += " (assumed)"
		}
		curves = append(curves, curve{name, fmt.Sprintf("0,%d %s%d,0", chartHeight, &points, chartWidth)})
	}
	return curves, ticks
}

func (p *Plan) matrices() []matrix {
	most := int64(1)
	for _, c := range p.cases() {
		most = max(most, slices.Max(c.Rollout.In))
	}
	var all []matrix
	for _, c := range p.cases() {
		m := matrix{Name: c.Name}
		for from, bytes := range c.Rollout.Between {
			r := matrixRow{From: "the registry"}
			if from < len(p.Zones) {
				r.From, r.Capacity = p.Zones[from].Name, bitRate(p.Zones[from].Out)
			}
			for to, n := range bytes {
				crosses := from != to && (from < len(p.Zones) || !p.Zones[to].Registry)
				r.Cells = append(r.Cells, matrixCell{size(n), crosses, math.Round(60*math.Sqrt(float64(n)/float64(most))) / 100})
			}
			m.Rows = append(m.Rows, r)
		}
		all = append(all, m)
	}
	return all
}

func bitRate(r quantity.Rate) string {
	if r*8 >= 1e9 {
		return fmt.Sprintf("%.3g Gbit/s", r*8/1e9)
	}
	return fmt.Sprintf("%.3g Mbit/s", r*8/1e6)
}
