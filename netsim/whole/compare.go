package whole

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// comparison is a run with whole nodes, and the same run with the policy alone.
type comparison struct {
	goals  report.Goals
	whole  *Result
	policy *report.Result // nil if the simulator refuses the scenario
	// policyErr says why the simulator refused the scenario or stopped early.
	policyErr error
}

// simulate runs a scenario with the policy alone. Its clients pull the same blobs as those of whole
// nodes: a manifest, a config and the layers.
func simulate(ctx context.Context, s *spec.Scenario) (*report.Result, error) {
	same := *s
	same.Pull.Manifest = true
	same.Layers = append([]spec.Layer{{Size: configSize, Count: 1}}, s.Layers...)
	return netsim.Run(ctx, &same, netsim.Options{})
}

// missed returns the goals that the whole nodes have missed.
func (c *comparison) missed() []report.Score { return c.goals.Missed(&c.whole.Result) }

// writeTable writes two lines for each run, followed by failed pulls and missed goals.
func writeTable(w io.Writer, runs []*comparison) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "scenario\trun by\tnodes\tdone\tfailed\torigin\tinto a zone\tmedian\tlongest\tpartners\tmost\tconnections\twall s\t")
	var notes strings.Builder
	for _, c := range runs {
		writeRow(t, &c.whole.Result, "whole nodes", fmt.Sprint(c.whole.MostConnections))
		if c.policy != nil {
			writeRow(t, c.policy, "policy alone", "-")
		}
		c.writeNotes(&notes)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	_, err := io.WriteString(w, notes.String())
	return err
}

func writeRow(t *tabwriter.Writer, r *report.Result, runBy, connections string) {
	safetext.Fprintf(t, "%s\t%s\t%d\t%d\t%d\t%.3f\t%.3f\t%.2f\t%.2f\t%d\t%d\t%s\t%.0f\t\n", r.Scenario, runBy, r.Nodes,
		r.Completed+r.OthersCompleted, r.Failed, r.OriginCopies, r.ZoneCopiesMax, r.MedianS, r.LastS,
		r.Partners, r.MostPartners, connections, r.WallS)
}

func (c *comparison) writeNotes(notes *strings.Builder) {
	name := c.whole.Scenario
	if c.policyErr != nil {
		safetext.Fprintf(notes, "%s, policy alone: %v\n", name, c.policyErr)
	}
	for _, why := range slices.Sorted(maps.Keys(c.whole.GaveUp)) {
		safetext.Fprintf(notes, "%s: %d pulls failed: %s\n", name, c.whole.GaveUp[why], why)
	}
	for _, score := range c.missed() {
		safetext.Fprintf(notes, "missed: %s %s: %v\n", name, score.Field, score)
	}
}

// plot draws the completion curves of the runs of each scenario into a folder of dir that has its name.
func plot(dir string, runs []*comparison) error {
	curves := make(map[string][]*report.Result)
	add := func(r report.Result, runBy string) {
		name, _, _ := strings.Cut(r.Scenario, " ")
		r.Scenario += " " + runBy
		r.Caption = r.Caption.With(runBy)
		curves[name] = append(curves[name], &r)
	}
	for _, c := range runs {
		add(c.whole.Result, "whole nodes")
		if c.policy != nil {
			add(*c.policy, "policy alone")
		}
	}
	for name, results := range curves {
		if err := report.PlotRuns(filepath.Join(dir, name), results...); err != nil {
			return err
		}
	}
	return nil
}
