package lab

import (
	"fmt"
	"io"
	"math"
	"strings"
	"text/tabwriter"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/netsim/report"
)

// The simulator counts as accurate if its results differ from the lab's by no more than this:
// times by a share of the lab's time, numbers of copies by a number of copies.
const (
	maxTimeError   = 0.15
	maxCopiesError = 0.03
)

// Pair is a scenario's result from the simulator and from the lab.
type Pair struct {
	Simulated *report.Result
	Measured  *Result
	Chain     *Result // of the chain of proxies; nil if that did not run
	Proxies   *Result // of the proxies in each zone; nil if those did not run
	// Direct and SimulatedDirect are those without any mirror; nil if that did not run.
	Direct          *Result
	SimulatedDirect *report.Result
}

// WriteSystems writes a table in which each scenario has one line for the simulator, one for the
// mesh in the lab, and one each for the chain of proxies, the proxies in each zone and direct
// pulls. "most" is the run in which the registry sent most.
func WriteSystems(w io.Writer, pairs ...Pair) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "scenario\tsystem\truns\tbound s\tlongest s\tlongest/bound\tlast done s\tfirst byte s\tCPU s\tCPU s/GiB\torigin\tmost\tinto a zone\tcrossed\tfailed\tbusy\t")
	for _, p := range pairs {
		s := p.Simulated
		safetext.Fprintf(t, "%s\t%s\t\t%.2f\t%.2f\t%.3f\t%.2f\t%.2f\t\t\t%.3f\t\t%.3f\t%.3f\t%d\t\t\n",
			s.Scenario, "simulator", s.BoundS, s.LastS, s.LastOverBound, s.EndS, s.FirstByteS, s.OriginCopies, s.ZoneCopiesMax,
			s.CrossedCopies, s.Failed)
		for _, r := range []*Result{p.Measured, p.Chain, p.Proxies, p.Direct} {
			if r != nil {
				safetext.Fprintf(t, "%s\t%s\t%d\t%.2f\t%.2f\t%.3f\t%.2f\t%.2f\t%.1f\t%.1f\t%.3f\t%.3f\t%.3f\t%.3f\t%d\t%.0f %%\t\n",
					r.Scenario, r.System, r.Runs, r.BoundS, r.LastS, r.LastOverBound, r.EndS, r.FirstByteS, r.CPUS, r.CPUPerGiB,
					r.OriginCopies, r.OriginCopiesMost, r.ZoneCopiesMax, r.CrossedCopies, r.Failed, 100*r.CPUBusy)
			}
		}
	}
	return t.Flush()
}

// figure is one number of a result, as the simulator and as the lab found it.
type figure struct {
	name     string
	sim, lab float64
	relative bool    // the difference is a share of the lab's number
	most     float64 // largest difference that is not too large; 0: no limit
}

func (p *Pair) figures() []figure {
	s, m := p.Simulated, p.Measured
	all := []figure{
		{"first byte s", s.FirstByteS, m.FirstByteS, true, 0},
		{"median s", s.MedianS, m.MedianS, true, 0},
		{"last s", s.LastS, m.LastS, true, maxTimeError},
		{"last/bound", s.LastOverBound, m.LastOverBound, true, 0},
		{"origin copies", s.OriginCopies, m.OriginCopies, false, maxCopiesError},
		{"zone copies", s.ZoneCopies, m.ZoneCopies, false, maxCopiesError},
		{"zone copies, worst", s.ZoneCopiesMax, m.ZoneCopiesMax, false, 0},
		{"crossed copies", s.CrossedCopies, m.CrossedCopies, false, 0},
		{"failed", float64(s.Failed), float64(m.Failed), false, 0.5},
	}
	if p.Direct != nil && p.SimulatedDirect != nil {
		all = append(all, figure{"last s, directly", p.SimulatedDirect.LastS, p.Direct.LastS, true, 0})
	}
	return all
}

// heading returns the figure's name in a table. JSON calls the longest pull "last".
func (f *figure) heading() string { return strings.Replace(f.name, "last", "longest", 1) }

// diff returns how much larger the simulator's number is than the lab's, as a share of the lab's
// if relative is set.
func (f *figure) diff() float64 {
	if f.relative && f.lab != 0 {
		return f.sim/f.lab - 1
	}
	return f.sim - f.lab
}

// apart reports whether the difference is too large.
func (f *figure) apart() bool { return f.most > 0 && math.Abs(f.diff()) > f.most }

func (f *figure) error() string {
	text := fmt.Sprintf("%+.3f", f.diff())
	if f.relative {
		text = fmt.Sprintf("%+.1f %%", 100*f.diff())
	}
	if f.apart() {
		text += " !"
	}
	return text
}

// Apart returns the names of the figures in which simulator and lab differ too much: the longest
// pull by more than 15 %, copies by more than 0.03, or the number of failed hosts.
func (p *Pair) Apart() []string {
	var names []string
	for _, f := range p.figures() {
		if f.apart() {
			names = append(names, f.name)
		}
	}
	return names
}

// WriteComparison writes a table of the figures of simulator and lab and their differences. "!"
// marks the differences that are too large.
func WriteComparison(w io.Writer, pairs ...Pair) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "scenario\tfigure\tsimulator\tlab\terror")
	for _, p := range pairs {
		name := p.Measured.Scenario
		for _, f := range p.figures() {
			safetext.Fprintf(t, "%s\t%s\t%.3f\t%.3f\t%s\n", name, f.heading(), f.sim, f.lab, f.error())
			name = ""
		}
		wire := 0.0
		for _, c := range p.Measured.IntoZoneWire {
			wire = max(wire, c)
		}
		safetext.Fprintf(t, "\tzone copies with headers, worst\t\t%.3f\t\n", wire)
		for _, l := range p.Measured.Links {
			safetext.Fprintf(t, "\tlink of %s: copies in, out\t\t%.2f, %.2f\t\n", l.Zone, l.InCopies, l.OutCopies)
			safetext.Fprintf(t, "\tlink of %s: drops in, out\t\t%d, %d\t\n", l.Zone, l.InDrops, l.OutDrops)
		}
		safetext.Fprintf(t, "\tthe lab's router late, ms\t\t%.1f\t\n", 1000*p.Measured.RouterLateS)
		safetext.Fprintf(t, "\tprocessors busy, with the lab\t\t%.0f %%, %.0f %%\t\n", 100*p.Measured.CPUBusy, 100*p.Measured.CPULab)
	}
	return t.Flush()
}
