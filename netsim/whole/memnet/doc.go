// Package memnet is a network in memory that carries the byte streams of TCP, for programs that run in
// a bubble of testing/synctest.
//
// A Host is the kernel of one machine: it listens (listener.go) and dials (dial.go). The Network asks
// a Router for the Path between two hosts, which has a round-trip time and the links on the way
// (link.go).
//
// A connection (conn.go) cuts what is written to it into segments, and sends one at a time (send.go).
// So the connections of a link take turns. They begin with slow start, and again after a pause. A
// write of up to two packets passes the queues of the links. One goroutine delivers all segments at
// their times (network.go). Calls wait on conditions with deadlines (waiter.go), which synctest counts
// as idle.
//
// No packet is lost, unless a link is blocked. The sender then tries again each second, and reports
// through tcpstate.Reporter that the connection is silent.
package memnet
