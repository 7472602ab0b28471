// Package explore draws plausible fleets at random and holds each against meshd's promises in the
// simulator. Hand-written scenarios show only what their author thought of, and the policy gets
// tuned to them; fleets from new seeds show whether a change is good in general.
//
//	fleet.go    a fleet, and its scenario file
//	draw.go     the families, and how a seed becomes a fleet
//	promise.go  the promises and their limits
//	judge.go    runs a scenario with meshd and directly, and gives a Verdict
//	shrink.go   makes a fleet smaller while it breaks the same promise
//	table.go    sums verdicts up by family
//
// A seed alone determines its fleet, and a fleet its verdict, on every machine.
package explore
