//go:build lean

package report

import "errors"

// Plot fails: a lean build (make demo) leaves out the libraries that draw.
func Plot(string, ...*Result) error { return errLean }

// PlotRuns fails: a lean build (make demo) leaves out the libraries that draw.
func PlotRuns(string, ...*Result) error { return errLean }

// PlotSweep fails: a lean build (make demo) leaves out the libraries that draw.
func PlotSweep(string, ...[]*Result) error { return errLean }

var errLean = errors.New("plot: this is a lean build of meshd, which cannot draw: make build")
