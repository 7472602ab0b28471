// Package pace limits how many bytes a second a node receives and sends.
//
// A Limiter is one rate for the whole node: every stream that moves bytes in its direction waits
// for it, whatever the stream carries. A Budget is the node's part of a rate for its whole zone.
// Limits holds the three limiters of a node, and its Budget. Rates may change at any time.
// The package only delays its callers; it neither moves nor drops data.
//
// # Accuracy
//
// A Limiter is a token bucket (golang.org/x/time/rate) that holds 30 ms' worth of bytes. Streams
// ask for at most Chunk bytes at a time, 2 ms' worth. Over any second with enough to send, all
// streams together move 97 to 103 % of the rate, plus at most one Chunk for each stream that was
// let through and has not moved it yet. Below 512 KB/s a Chunk is still 1 KiB.
//
// # Foreground and background
//
// Callers say how urgent their traffic is (swarm.Class): foreground if a client waits for it, else
// background. Foreground traffic takes tokens as they come. Background traffic takes them only
// while the bucket is at least half full, which it never is while the foreground could use more.
// But no background chunk waits longer than it takes to send twenty chunks of its size. Background
// transfers therefore continue at a twentieth of the rate, and their peers do not take them for
// dead.
//
// # Concurrency
//
// All methods may be called from any goroutine. A nil Limiter has no limit.
package pace
