//go:build !lean

package report

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Plot draws results into a directory: the completion curves of all in one picture, and for each
// result the bytes by source and the load of the shared links over time. Each picture is written
// as SVG and PNG. Plot creates the directory if necessary.
func Plot(dir string, results ...*Result) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("plot: %w", err)
	}
	names := make([]string, len(results))
	for i, r := range results {
		names[i] = r.systemInWords()
	}
	errs := []error{completionPicture(results[0].Caption.text(), names, results).save(filepath.Join(dir, "completion"))}
	for _, r := range results {
		suffix := ""
		if len(results) > 1 {
			suffix = "-" + r.System
		}
		about := r.Caption.With(r.systemInWords()).text()
		errs = append(errs,
			sourcesPicture(about, r).save(filepath.Join(dir, "sources"+suffix)),
			linksPicture(about, r).save(filepath.Join(dir, "links"+suffix)),
		)
	}
	return errors.Join(errs...)
}

// PlotRuns draws the completion curves of several runs into one picture, completion.svg and .png in
// a directory.
func PlotRuns(dir string, results ...*Result) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("plot: %w", err)
	}
	about := results[0].Caption.Scenario
	names := make([]string, len(results))
	for i, r := range results {
		c := r.Caption
		names[i] = c.text()
		if c.Scenario == about && c.Variant != "" {
			names[i] = c.Variant
		}
	}
	return completionPicture(about, names, results).save(filepath.Join(dir, "completion"))
}

// PlotSweep draws the results of a sweep against the swept value, as sweep.svg and .png in a directory.
// The runs of a group differ only in their seed, and give one point. It draws nothing unless the
// groups have at least two values of the same field.
func PlotSweep(dir string, groups ...[]*Result) error {
	values := map[string]bool{}
	for _, g := range groups {
		swept := g[0].Caption.Swept
		if swept.Field != groups[0][0].Caption.Swept.Field {
			return nil
		}
		values[swept.Value] = true
	}
	if len(values) < 2 {
		return nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("plot: %w", err)
	}
	return sweepPicture(groups).save(filepath.Join(dir, "sweep"))
}

func (c Caption) text() string {
	if c.Variant == "" {
		return c.Scenario
	}
	return c.Scenario + ", " + c.Variant
}

var systemWords = map[string]string{
	"meshd":        "with meshd",
	"direct":       "directly from the registry",
	"cdn":          "from caching seeds (cdn)",
	"random-swarm": "in a random swarm",
	"tree":         "in a tree of hosts",
}

func (r *Result) systemInWords() string { return cmp.Or(systemWords[r.System], r.System) }
