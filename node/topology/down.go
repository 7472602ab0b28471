package topology

import "time"

// A node sees by itself when a neighbour dies. This file says when it takes another member for dead:
// after a dial for a request has failed, or after gossip has brought a report that it is missing.

const (
	minDownTime = time.Minute
	maxDownTime = 8 * time.Minute
	// refuteTime is how long a reported member stays up. A living one refutes the report sooner.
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

// noteSign forgets the failures if the member has spoken since the last one.
func (d *downTime) noteSign(heard time.Time) {
	if heard.After(d.began) {
		*d = downTime{}
	}
}

// noteReport takes gossip.Member.Reported before it is stored. A connection to a member that is newly
// reported may have died unnoticed, so it is tested.
func (e *entry) noteReport(reported time.Time) {
	if reported.Equal(e.member.Reported) {
		return
	}
	e.missing = false
	if !reported.IsZero() {
		e.nextPing = time.Now()
	}
}

// mayRefute reports whether a member is reported, and refuteTime is not known to be over.
func (e *entry) mayRefute() bool { return !e.member.Reported.IsZero() && !e.missing }

// isPresumedDead reports whether a member counts as down unless it is connected.
func (e *entry) isPresumedDead() bool { return e.missing || e.downTime.runs() }
