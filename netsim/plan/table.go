package plan

import (
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/netsim/quantity"
)

// row is a row of a plan's table. It is a heading if it has no cells.
type row struct {
	Label string
	Cells []string
}

func (p *Plan) cases() []*Case { return []*Case{&p.Without, &p.AsItIs, &p.Best} }

func (p *Plan) title() string {
	return fmt.Sprintf("Rollout of %s (hosts: %d, zones: %d)", p.Rollout, p.Hosts, len(p.Zones))
}

// rows returns the table of the plan, with a column for each case.
func (p *Plan) rows() []row {
	var rows []row
	add := func(label string, cell func(*Case) string) {
		r := row{Label: label}
		for _, c := range p.cases() {
			r.Cells = append(r.Cells, cell(c))
		}
		rows = append(rows, r)
	}
	addTraffic := func(of func(*Case) *Traffic) {
		add("from the registry", func(c *Case) string { return size(of(c).Registry) })
		for i, z := range p.Zones {
			add("link of "+z.Name+", in / out", func(c *Case) string { return size(of(c).In[i]) + " / " + size(of(c).Out[i]) })
		}
	}
	add("", func(c *Case) string { return c.Name })
	add("seeds", func(c *Case) string { return p.seedsText(c.Seeds) })
	rows = append(rows, row{Label: "One rollout"})
	addTraffic(func(c *Case) *Traffic { return &c.Rollout })
	rows = append(rows, row{Label: "A day (rollouts: " + rolloutsText(p.DayRollouts) + ")"})
	addTraffic(func(c *Case) *Traffic { return &c.Day })
	rows = append(rows, row{Label: "Time of one rollout"})
	add("last host", func(c *Case) string {
		if c.TimeAssumed {
			return seconds(c.LastS) + " (assumed)"
		}
		return seconds(c.LastS)
	})
	return rows
}

// WriteText writes the plan as a table, followed by its notes and its advice.
func (p *Plan) WriteText(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	safetext.Fprintf(t, "%s\n\n", p.title())
	for _, r := range p.rows() {
		if r.Cells == nil {
			safetext.Fprintf(t, "%s\t\t\t\n", r.Label)
			continue
		}
		safetext.Fprintf(t, "  %s", r.Label)
		for _, cell := range r.Cells {
			safetext.Fprintf(t, "\t%s", cell)
		}
		fmt.Fprintln(t)
	}
	for _, sentence := range append(p.Notes[:len(p.Notes):len(p.Notes)], p.Advice) {
		if sentence != "" {
			safetext.Fprintf(t, "\n%s\n", sentence)
		}
	}
	return t.Flush()
}

func size(n int64) string {
	if n == 0 {
		return "0"
	}
	return quantity.Bytes(n).String()
}

func seconds(s float64) string {
	switch {
	case s >= 2*3600:
		return fmt.Sprintf("%.1f h", s/3600)
	case s >= 2*60:
		return fmt.Sprintf("%.1f min", s/60)
	}
	return fmt.Sprintf("%.1f s", s)
}

// rolloutsText returns a number of rollouts as a whole number, or with two digits if it is small.
func rolloutsText(n float64) string {
	if n >= 10 {
		return fmt.Sprintf("%.0f", n)
	}
	return fmt.Sprintf("%.2g", n)
}
