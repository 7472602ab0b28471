// Package sim has the commands of `meshd sim`, which run scenarios of package netsim.
//
// Results go to the standard output, as a table or as JSON. If the standard error is a terminal,
// it shows a progress bar for runs that take longer than a second. Only `meshd sim lab` and
// `meshd sim plan` open sockets. The commands write only the files that flags ask for. When the
// context ends, a run stops at once, and the results so far are printed.
//
// A command fails if a run stopped early, broke an invariant or a promise, or missed a goal. For a
// mistake in a scenario it returns a cli.UsageError.
package sim
