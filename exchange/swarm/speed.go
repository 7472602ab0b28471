package swarm

import (
	"math"
	"time"
)

// speed measures how many bytes come a second: in one transfer, from an origin, or from all peers.
// The last seconds count most, so it falls while nothing comes.
type speed struct {
	bytes          float64 // the older, the less they count
	since, updated Time
	running        bool
	quick          bool // it has quickMemory instead of speedMemory
}

const (
	// speedMemory is the age at which bytes count for a third. Busy hosts report what came in
	// bursts, so a shorter time would say little.
	speedMemory = 2 * time.Second
	// quickMemory is the same for a speed that has to show at once that bytes come again.
	quickMemory = 300 * time.Millisecond
)

// start begins to measure, or goes on after a pause.
func (s *speed) start(now Time) {
	if !s.running {
		s.since = now.Add(-s.updated.Sub(s.since))
		s.updated = now
		s.running = true
	}
}

// restart forgets what has been measured so far.
func (s *speed) restart(now Time) {
	s.bytes = 0
	s.since = now
	s.updated = now
}

// stop begins a pause, which does not count.
func (s *speed) stop(now Time) {
	s.bytes = s.decayed(now)
	s.updated = now
	s.running = false
}

// add counts n bytes.
func (s *speed) add(now Time, n int64) {
	s.bytes = s.decayed(now) + float64(n)
	s.updated = now
}

// lasted returns for how long the measurement has run; 0 during a pause.
func (s *speed) lasted(now Time) time.Duration {
	if !s.running {
		return 0
	}
	return now.Sub(s.since)
}

// at returns the present speed in bytes a second.
func (s *speed) at(now Time) float64 {
	known := 1 - math.Exp(-max(now.Sub(s.since).Seconds(), 0.1)/s.memory())
	return s.decayed(now) / (s.memory() * known)
}

// decayed returns how much the bytes so far count now.
func (s *speed) decayed(now Time) float64 {
	return s.bytes * math.Exp(-now.Sub(s.updated).Seconds()/s.memory())
}

func (s *speed) memory() float64 {
	if s.quick {
		return quickMemory.Seconds()
	}
	return speedMemory.Seconds()
}

// transfer is how far a request to a peer or to the origin has come.
type transfer struct {
	sentAt Time
	speed  speed // runs from the start of the answer on
	got    int64 // bytes of the piece that it is bringing
	held   bool  // this node holds it up, so no other source would be sooner
}

// unseenBytes is how many bytes of a transfer may have come without a report.
const unseenBytes = 32 << 10

// flows reports whether the source has begun to answer.
func (t *transfer) flows() bool { return t.speed.running }

// advance notes that n bytes of the piece are here, and returns how many of them are new.
func (t *transfer) advance(now Time, n int64) int64 {
	more := max(n-t.got, 0)
	t.got += more
	t.speed.add(now, more)
	return more
}

// finish is advance for a whole piece of n bytes. The next piece may follow.
func (t *transfer) finish(now Time, n int64) int64 {
	more := t.advance(now, n)
	t.got = 0
	return more
}

// remaining estimates how long a transfer still needs for n bytes, counted from the start of its
// present piece. A transfer that waits in a queue, or has not reported progress yet, will probably
// wait as long again as it has so far.
func (t *transfer) remaining(now Time, n int64) time.Duration {
	switch {
	case t.held:
		return 0
	case t.speed.lasted(now) < 2*ProgressInterval && t.got == 0:
		return now.Sub(t.sentAt)
	}
	return timeFor(n-t.got, t.speed.at(now)+unseenBytes/max(t.speed.lasted(now).Seconds(), 0.001))
}

// timeFor returns how long n bytes take at a rate in bytes a second, but at most a day.
func timeFor(n int64, rate float64) time.Duration {
	return time.Duration(min(float64(n)/rate, 24*60*60) * float64(time.Second))
}
