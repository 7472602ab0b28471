package netsim

import (
	"io"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// Scenario is an experiment: the nodes, their network, what they pull, and what goes wrong. Parse,
// Expand and Find read it from YAML; Run simulates it.
type Scenario spec.Scenario

// The parts of a Scenario.
type (
	Link       = spec.Link
	Zone       = spec.Zone
	Limits     = spec.Limits
	Guess      = spec.Guess
	Cached     = spec.Cached
	WAN        = spec.WAN
	Pair       = spec.Pair
	Origin     = spec.Origin
	Layer      = spec.Layer
	Image      = spec.Image
	Rollout    = spec.Rollout
	Pull       = spec.Pull
	Arrival    = spec.Arrival
	Class      = spec.Class
	Fault      = spec.Fault
	Churn      = spec.Churn
	Liars      = spec.Liars
	Warm       = spec.Warm
	Mesh       = spec.Mesh
	Network    = spec.Network
	Delays     = spec.Delays
	Processors = spec.Processors
	Sweep      = spec.Sweep
	With       = spec.With
	Baseline   = spec.Baseline
	Goals      = report.Goals
)

// Values in a Scenario, with their units.
type (
	Bytes    = quantity.Bytes
	Rate     = quantity.Rate
	Duration = quantity.Duration
	Share    = quantity.Share
)

// Error says what is wrong with a scenario, and where.
type Error = spec.Error

// What a run showed.
type (
	Result       = report.Result
	Caption      = report.Caption
	ZoneTime     = report.ZoneTime
	HostTime     = report.HostTime
	LinkLoad     = report.LinkLoad
	Score        = report.Score
	Scored       = report.Scored
	Progress     = report.Progress
	StalledError = report.StalledError
)

// BinS is the time that one value in a Result's series stands for, in seconds.
const BinS = report.BinS

// A Script is a Scenario after all random choices are made.
type (
	Script = vnet.Script
	Node   = vnet.Node
	Strike = vnet.Strike
	Harm   = vnet.Harm
	Bound  = report.Bound
)

// The kinds of harm that a Strike does.
const (
	HarmKill    = vnet.HarmKill
	HarmStop    = vnet.HarmStop
	HarmSlow    = vnet.HarmSlow
	HarmCut     = vnet.HarmCut
	HarmPipe    = vnet.HarmPipe
	HarmOrigin  = vnet.HarmOrigin
	HarmRestart = vnet.HarmRestart
)

// Parse reads a scenario from text; file is its name in errors. A problem with the scenario is
// returned as an *Error that names line and field. If a scenario has sweeps or rollouts, Parse
// returns the first run; Expand returns all.
func Parse(file string, text []byte) (*Scenario, error) {
	s, err := spec.Parse(file, text)
	return (*Scenario)(s), err
}

// Expand reads the runs of a scenario file: one run for each combination of the values that the
// file sweeps over, named after these values, or a single run if it has no sweeps. With rollouts,
// each of these is a run for each rollout.
func Expand(file string) ([]*Scenario, error) { return scenarios(spec.Expand(file)) }

func scenarios(runs []*spec.Scenario, err error) ([]*Scenario, error) {
	var all []*Scenario
	for _, s := range runs {
		all = append(all, (*Scenario)(s))
	}
	return all, err
}

func (s *Scenario) spec() *spec.Scenario { return (*spec.Scenario)(s) }

// Nodes returns the number of hosts and seeds.
func (s *Scenario) Nodes() int { return s.spec().Nodes() }

// Rollout returns the rollout that this run simulates, nil if the scenario has none.
func (s *Scenario) Rollout() *Rollout { return s.spec().Rollout() }

// Lacks returns how many bytes each host of a zone has to get in this run. It ignores Warm and
// Layer.Cached.
func (s *Scenario) Lacks(zone string) int64 { return s.spec().Lacks(zone) }

// Caption returns the name of the run in words, for pictures.
func (s *Scenario) Caption() Caption { return s.spec().Caption() }

// Given reports whether the scenario file sets a field, such as "faults[1].slow".
func (s *Scenario) Given(field string) bool { return s.spec().Given(field) }

// Refuse returns an *Error about a field, such as "faults[1].slow", with its line in the scenario
// file. If the file does not have that field, the line is that of the nearest field that contains
// it.
func (s *Scenario) Refuse(field, format string, args ...any) error {
	return s.spec().FieldError(field, format, args...)
}

// WriteWarnings writes a line for each value of the runs that is valid, but may not mean what its
// author wanted. It names a value once, however many runs of a file have it.
func WriteWarnings(w io.Writer, runs ...*Scenario) {
	written := map[string]bool{}
	for _, s := range runs {
		for _, warning := range s.spec().Warnings() {
			if text := warning.Error(); !written[text] {
				written[text] = true
				safetext.Fprintf(w, "warning: %s\n", text)
			}
		}
	}
}

// Slower returns the same experiment on a network whose rates are all divided by factor, with all
// events later by the same factor. Round trips and sizes stay. Results as multiples of the bound
// hardly change, while a machine that runs the scenario with real processes (package lab) has less
// to do in each second.
func (s *Scenario) Slower(factor float64) *Scenario { return (*Scenario)(s.spec().Slower(factor)) }

// Script returns the scenario after all its random choices, which depend only on its seed. It
// leaves out churn.
func (s *Scenario) Script() *Script { return vnet.NewScript(s.spec()) }

// WriteTable writes results as a table with one line each, followed by the reasons why hosts gave
// up and why runs stopped early.
func WriteTable(w io.Writer, results ...*Result) error { return report.WriteTable(w, results...) }

// WriteSeeds writes a table with a line for each group of runs that differ only in their seed: the
// median of each figure, the lowest and the highest.
func WriteSeeds(w io.Writer, groups ...[]*Result) error { return report.WriteSeeds(w, groups...) }

// WriteHosts writes the time of each host as CSV.
func WriteHosts(w io.Writer, results ...*Result) error { return report.WriteHosts(w, results...) }

// WriteGoals writes runs as a table of figures and goals, followed by the goals that were missed.
// rivals names the columns of Scored.Rivals, if there are any.
func WriteGoals(w io.Writer, rivals []string, rows ...Scored) error {
	return report.WriteGoals(w, rivals, rows...)
}

// Plot draws results into a directory: the completion curves of all in one picture, and for each
// result the bytes by source and the load of the shared links over time.
func Plot(dir string, results ...*Result) error { return report.Plot(dir, results...) }

// PlotRuns draws the completion curves of the runs of a sweep into one picture in a directory.
func PlotRuns(dir string, results ...*Result) error { return report.PlotRuns(dir, results...) }
