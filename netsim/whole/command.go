package whole

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/gologshim"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// command is the command line of `make sim-whole`.
type command struct {
	Names   []string `arg:"" name:"file" help:"Scenario files, or names of ready-made scenarios."`
	Lowered bool     `help:"Lower the sizes at which a mesh counts as large, as mesh.lowered does."`
	Seed    uint64   `placeholder:"N" help:"Random seed to use instead of the scenario's."`
	Plot    string   `placeholder:"DIR" help:"Write a plot of the completion times of each scenario to this directory, as SVG and PNG."`
	CSV     string   `name:"csv" placeholder:"FILE" help:"Write each host's completion time to this CSV file."`
	Log     string   `placeholder:"FILE" help:"Append the log that all nodes share to this file."`
	Level   string   `default:"info" enum:"debug,info,warn" help:"Level of that log: debug, info or warn."`
}

// Command runs the scenarios that a command line names, and writes a table to out. It reports its
// progress to the writer progress. It fails if the whole nodes miss a goal.
func Command(t *testing.T, args []string, out, progress io.Writer) error {
	var c command
	parser, err := kong.New(&c, kong.Name("sim-whole"), kong.Description("Run scenarios with whole nodes, beside the policy alone."))
	if err != nil {
		return err
	}
	if _, err := parser.Parse(args); err != nil {
		return err
	}
	scenarios, err := c.scenarios()
	if err != nil {
		return err
	}
	spec.WriteWarnings(progress, scenarios...)
	if err := SetLog(c.Log, c.Level); err != nil {
		return err
	}
	var runs []*comparison
	for _, s := range scenarios {
		result, err := playWithProgress(t, s, progress)
		if err != nil {
			return errors.Join(fmt.Errorf("%s: %w", s.Name, err), c.write(out, runs))
		}
		run := &comparison{goals: s.Goals, whole: result}
		run.policy, run.policyErr = simulate(t.Context(), s)
		runs = append(runs, run)
	}
	return c.write(out, runs)
}

// scenarios returns all runs, or an error if one of them cannot be run.
func (c *command) scenarios() ([]*spec.Scenario, error) {
	var all []*spec.Scenario
	for _, name := range c.Names {
		runs, err := Find(name)
		if err != nil {
			return nil, err
		}
		all = append(all, runs...)
	}
	for _, s := range all {
		if c.Lowered {
			(*spec.Scenario)(s).LowerSizes()
		}
		if c.Seed != 0 {
			s.Seed = c.Seed
		}
		if err := Check(s); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// playWithProgress runs a scenario, and writes its phases with the real time that has passed.
func playWithProgress(t *testing.T, s *spec.Scenario, w io.Writer) (*Result, error) {
	phases, written, began := make(chan string), make(chan struct{}), time.Now()
	go func() { // outside the bubble, where the clock is real
		defer close(written)
		for phase := range phases {
			safetext.Fprintf(w, "%s, %.0f s: %s\n", s.Name, time.Since(began).Seconds(), phase)
		}
	}()
	result, err := Run(t, s, Options{Progress: func(phase string) { phases <- phase }})
	close(phases)
	<-written
	return result, err
}

// write writes the table, the plots and the CSV file. It also fails if a goal was missed.
func (c *command) write(out io.Writer, runs []*comparison) error {
	if len(runs) == 0 {
		return nil
	}
	errs := []error{writeTable(out, runs)}
	if c.Plot != "" {
		errs = append(errs, plot(c.Plot, runs))
	}
	if c.CSV != "" {
		errs = append(errs, writeCSV(c.CSV, runs))
	}
	missed := 0
	for _, run := range runs {
		missed += len(run.missed())
	}
	if missed > 0 {
		errs = append(errs, fmt.Errorf("%d goals missed", missed))
	}
	return errors.Join(errs...)
}

func writeCSV(name string, runs []*comparison) error {
	var results []*report.Result
	for _, run := range runs {
		results = append(results, &run.whole.Result)
	}
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(report.WriteHosts(f, results...), f.Close())
}

// SetLog appends the log of all nodes of this process to a file, or drops it if file is "". Libraries
// log only their errors.
func SetLog(file, level string) error {
	if file == "" {
		file, level = os.DevNull, "error"
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE, 0o644) // go-log would panic
	if err != nil {
		return err
	}
	logging.SetupLogging(logging.Config{Format: logging.PlaintextOutput, Level: logging.LevelError, File: file})
	slog.SetDefault(slog.New(logging.SlogHandler()))
	gologshim.SetDefaultHandler(logging.SlogHandler())
	return errors.Join(f.Close(), logging.SetLogLevelRegex("^meshd/", level))
}
