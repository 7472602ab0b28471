package swarm

import "time"

// maxSlowdown and maxBusyTime cap the results of slowdown and busyTime, because peers may be slow
// for other reasons than busy processors.
const maxSlowdown, maxBusyTime = 4, 4 * time.Second

// slowdown returns how many times as long everything takes because processors are busy. Each piece
// passes through two hosts, and the other one is probably as busy as this one.
func (e *env) slowdown() float64 { return min(1+2*e.host.Work.Seconds(), maxSlowdown) }

// isOverloaded reports whether the host is short of processors while this process needs more than
// one of them all the time. Any step may then take very long, and slowdown cannot tell how long.
func (e *env) isOverloaded() bool { return e.host.Work > time.Second }

// stretched makes a time longer on a busy host.
func (e *env) stretched(d time.Duration) time.Duration {
	return time.Duration(float64(d) * e.slowdown())
}

// busyTime is how much longer things may take because this host or its peers are busy.
func (e *env) busyTime() time.Duration { return min(4*e.answerTime, maxBusyTime) }
