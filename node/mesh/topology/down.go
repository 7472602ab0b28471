package topology

import "time"

// A node notices by itself when a neighbour dies. This file decides when it takes any other member
// for dead: after a dial for a request has failed, or after gossip has reported the member as
// missing.

const (
	minDownTime = time.Minute
	maxDownTime = 8 * time.Minute
	// refuteTime is how long a member stays up after it was reported as missing. A living member
	// refutes the report within that time.
	refuteTime = 3 * time.Second
)

// downTime keeps a member down for a while after a dial for a request has failed. The time doubles
// with each failure until the member gives a sign of life. The zero value has seen no failure.
type downTime struct {
	began  time.Time
	length time.Duration
	until  time.Time // zero once it has ended
}

func (d *downTime) runs() bool { return !d.until.IsZero() }

// begin notes a failed dial. Dials that fail while the member is down count as one.
func (d *downTime) begin(now time.Time) {
	if !d.runs() {
		d.length = min(max(2*d.length, minDownTime), maxDownTime)
	}
	d.began = now
	d.until = now.Add(d.length)
}

func (d *downTime) end() { d.until = time.Time{} }

// noteSign forgets the failures if the member has been heard from since the last one.
func (d *downTime) noteSign(heard time.Time) {
	if heard.After(d.began) {
		*d = downTime{}
	}
}

// noteReport is called with a new gossip.Member.Reported, before that is stored. If the member is
// newly reported as missing, its connection may have died unnoticed, so noteReport schedules a
// ping.
func (e *entry) noteReport(reported time.Time) {
	if reported.Equal(e.member.Reported) {
		return
	}
	e.missing = false
	if !reported.IsZero() {
		e.nextPing = time.Now()
	}
}

// mayRefute reports whether a member is reported as missing, and may still refute that because
// refuteTime has not been seen to end.
func (e *entry) mayRefute() bool { return !e.member.Reported.IsZero() && !e.missing }

// isPresumedDead reports whether a member counts as down unless it is connected.
func (e *entry) isPresumedDead() bool { return e.missing || e.downTime.runs() }
