package logins

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/mirror/origin"
)

const (
	maxRefused  = 3                // after this many nodes were refused, logins are paused
	sameWrite   = 2 * time.Second  // files that were written within this time count as the same password
	sameRollout = 10 * time.Minute // how long it may take to give all nodes a new password
	forgetAfter = 3 * time.Hour    // how long a node's last refusal is remembered
)

// reason is why a login may succeed although others have failed. Each reason has its own pauses.
type reason int

const (
	timePassed reason = iota
	renewed
	commanded
	reasons
)

// pauseLimits has the first and the longest pause. Each refusal doubles the pause.
var pauseLimits = [reasons]struct{ first, longest time.Duration }{
	timePassed: {time.Minute, time.Hour},
	renewed:    {15 * time.Second, 4 * time.Minute},
	commanded:  {15 * time.Second, 4 * time.Minute},
}

type pause struct {
	began  time.Time
	length time.Duration
}

// streak has the refusals of what seems to be one password.
type streak struct {
	began   time.Time
	trusted bool                  // its nodes are trusted
	refused map[peer.ID]time.Time // when each node was last refused
	written time.Time             // passwords that were written later count as renewed
	oldest  time.Time             // when the oldest refused password was written, or zero
	worked  bool                  // some refused password had been accepted before
	only    string                // the scope of all refusals, if the account may only lack that right
	pauses  [reasons]pause
}

// covers reports whether a login may have the refused password.
func (s *streak) covers(t *turn) bool { return !t.Accepted.After(s.began) }

// concerns reports whether the refusals count against a login.
func (s *streak) concerns(t *turn) bool {
	inScope := s.only == "" || s.only == t.Scope
	return inScope && s.trusted == t.trusted && s.covers(t)
}

// mayDiffer reports whether the password of a login may differ from the refused ones.
func (s *streak) mayDiffer(t *turn) bool {
	if t.Written.After(s.written) {
		return true
	}
	if s.worked {
		return false
	}
	// The refused password may be a mistyped replacement for this one.
	return !t.Accepted.IsZero() || t.isWrittenBefore(s.oldest.Add(-sameRollout))
}

func (s *streak) reasonOf(t *turn) reason {
	switch {
	case t.Commanded && (!s.mayDiffer(t) || s.pauses[renewed].left() > 0):
		return commanded
	case s.mayDiffer(t):
		return renewed
	}
	return timePassed
}

func (p pause) left() time.Duration { return max(time.Until(p.began.Add(p.length)), 0) }

// pauseFor returns how long a login is still paused, or 0 if it is not.
func (s *streak) pauseFor(t *turn) time.Duration {
	if len(s.refused) < maxRefused {
		return 0
	}
	why := s.reasonOf(t)
	p := s.pauses[why]
	if _, again := s.refused[t.node]; again && why == timePassed {
		// From the second pause on, nodes that have not tried yet come first.
		p.length += (p.length - pauseLimits[why].first) / 2
	}
	return p.left()
}

// add counts a refusal.
func (s *streak) add(t *turn, result origin.LoginResult) {
	now := time.Now()
	why := timePassed
	if len(s.refused) >= maxRefused {
		why = s.reasonOf(t)
	}
	s.refused[t.node] = now
	s.worked = s.worked || !t.Accepted.IsZero()
	if p := &s.pauses[why]; len(s.refused) >= maxRefused && p.left() == 0 {
		limits := pauseLimits[why]
		*p = pause{now, min(max(2*p.length, limits.first), limits.longest)}
	}
	if result == origin.LoginWrong {
		s.only = ""
	}
	written := t.Written.Add(min(sameWrite, now.Sub(t.Written)))
	if written.After(s.written) {
		s.written = written
	}
	if s.oldest.IsZero() || t.isWrittenBefore(s.oldest) {
		s.oldest = t.Written
	}
}
