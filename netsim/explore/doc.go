// Package explore draws plausible fleets at random, simulates them, and gives meshd a score.
// Hand-written scenarios show only what their author thought of, and the policy gets tuned to them.
// Fleets from new seeds show whether a change is good in general.
//
//	fleet.go    a fleet, and its scenario file
//	draw.go     the families, and how a seed becomes a fleet
//	score.go    mean copies, mean time, late zones and slow sites of many fleets
//	proxy.go    compares each site with a caching proxy, and has the limit for that
//	promise.go  the limits that point out single fleets
//	judge.go    runs a scenario with meshd and directly, and gives a Verdict
//	shrink.go   makes a fleet smaller while it breaks the same promise
//	table.go    sums verdicts up by family
//
// Family and seed determine a fleet, and a fleet its verdict, on every machine.
package explore
