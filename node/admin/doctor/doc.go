// Package doctor examines a running node for the mistakes that operators make, and says what to do
// about each: `meshd doctor` and /v1/doctor. The checks change nothing, except for a temporary
// file in the data dir, and an early retry of kept images that have failed (kept.go). Only the
// check of a seed's reads runs all the time (reads.go). Other commands use the quick checks in
// alone.go, which says why a node has no peers, and in quick.go.
package doctor
