package logins

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/mirror/origin"
)

const (
	// headStart is how long a login waits for the result of earlier ones, even if there is room
	// for it. If one of those succeeds, the login need not test its password.
	headStart  = 500 * time.Millisecond
	maxStreaks = 256 // of an account
)

// turn is a login that waits or runs.
type turn struct {
	origin.Login
	node    peer.ID
	trusted bool
	asked   time.Time
	decided chan decision // has room for the one decision
}

func (t *turn) isWrittenBefore(at time.Time) bool { return !t.Written.IsZero() && t.Written.Before(at) }

// account decides who may log in as one user of one registry. It is not safe for concurrent use.
type account struct {
	waiting   []*turn
	running   []*turn
	successes int       // since the account was idle, or a login failed
	streaks   []*streak // the oldest first
}

// advance makes the decision for each waiting turn that can be decided now.
func (a *account) advance() {
	a.streaks = slices.DeleteFunc(a.streaks, func(s *streak) bool {
		maps.DeleteFunc(s.refused, func(_ peer.ID, at time.Time) bool { return time.Since(at) > forgetAfter })
		return len(s.refused) == 0
	})
	var still []*turn
	for _, t := range a.waiting {
		s := a.streakOf(t)
		switch pause := s.pauseFor(t); {
		case pause > 0:
			t.decided <- decision{Pause: pause}
		case a.hasRoom(t, len(s.refused)):
			t.decided <- decision{Suspect: a.isSuspect(t)}
			a.running = append(a.running, t)
		default:
			still = append(still, t)
		}
	}
	a.waiting = still
	if len(a.running) == 0 {
		a.successes = 0
	}
}

// streakOf returns the longest streak that counts against a login. It may be empty.
func (a *account) streakOf(t *turn) *streak {
	longest := new(streak)
	for _, s := range a.streaks {
		if s.concerns(t) && len(s.refused) > len(longest.refused) {
			longest = s
		}
	}
	return longest
}

// isSuspect reports whether the password of a login should be tested first. That is so if other
// logins were refused, or if the first login has no result yet.
func (a *account) isSuspect(t *turn) bool {
	if len(a.running) > 0 && a.successes == 0 {
		return true
	}
	return slices.ContainsFunc(a.streaks, func(s *streak) bool { return s.covers(t) })
}

// hasRoom reports whether a login may begin. refused is the number of nodes that have been
// refused.
func (a *account) hasRoom(t *turn, refused int) bool {
	if len(a.running) > a.successes && time.Since(t.asked) < headStart {
		return false
	}
	room := max(maxRefused-refused, 1) + a.successes
	for _, other := range a.running {
		if other.node == t.node {
			return false
		}
		if other.trusted == t.trusted {
			room--
		}
	}
	return room > 0
}

// end removes a turn, and counts its result if it was running.
func (a *account) end(t *turn, result origin.LoginResult) {
	a.waiting = slices.DeleteFunc(a.waiting, func(other *turn) bool { return other == t })
	i := slices.Index(a.running, t)
	if i < 0 {
		return
	}
	a.running = slices.Delete(a.running, i, i+1)
	switch result {
	case origin.LoginAccepted:
		a.noteSuccess(t)
	case origin.LoginDenied, origin.LoginWrong:
		a.noteRefusal(t, result)
	case origin.LoginUnknown:
	}
}

func (a *account) noteSuccess(t *turn) {
	a.successes++
	for _, s := range a.streaks {
		if t.Commanded && s.covers(t) { // the operator may have repaired the account for all nodes
			s.pauses[timePassed].began = time.Time{}
		}
		delete(s.refused, t.node)
	}
}

func (a *account) noteRefusal(t *turn, result origin.LoginResult) {
	a.successes = 0
	s := a.streakOf(t)
	if len(s.refused) == 0 {
		s = &streak{began: time.Now(), trusted: t.trusted, only: t.Scope, refused: make(map[peer.ID]time.Time)}
		a.streaks = append(a.streaks, s)
		a.streaks = a.streaks[max(len(a.streaks)-maxStreaks, 0):]
	}
	s.add(t, result)
}
