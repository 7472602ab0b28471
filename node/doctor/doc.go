// Package doctor examines a running node for the mistakes that operators make, and says what to do
// about each: `meshd doctor` and /v1/doctor. The checks change nothing, except for a temporary
// file in the data dir, and an early retry of kept images that have failed (kept.go). Only the
// check of a seed's reads runs all the time (reads.go). alone.go has the quick part that other commands
// use to say why a node has no peers.
package doctor
