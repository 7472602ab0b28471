package grants

import (
	"context"
	"time"
)

// Excerpt has some entries for another node, by their names.
type Excerpt struct {
	Login   map[Hash]Entry `json:"login,omitempty"`
	Content map[Hash]Entry `json:"content,omitempty"`
	Proven  bool           `json:"proven,omitempty"`
	Made    time.Time      `json:"made"`
}

// WhenHashed calls f in the background with the slow hash of a login, once that is computed. It
// does nothing if Put was never called for the login, or if the budget does not allow the hash.
func (s *Store) WhenHashed(l Login, f func(slow Hash)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.byLogin[s.fastHash(l)]
	if a == nil || s.isClosed() {
		return
	}
	s.tasks.Go(func() {
		if slow := s.awaitHash(context.Background(), a); slow != (Hash{}) {
			f(slow)
		}
	})
}

// Excerpt returns the entries for some names: those of the login with this slow hash, and those
// about the content.
func (s *Store) Excerpt(slow Hash, names []Hash) Excerpt {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := Excerpt{Made: time.Now()}
	if a := s.byID[s.idOf(slow)]; a != nil && !a.suspended {
		x.Login = a.shared(names, x.Made)
		x.Content = s.content.shared(names, x.Made)
		x.Proven = a.proven
	}
	return x
}

func (a *account) shared(names []Hash, now time.Time) map[Hash]Entry {
	found := make(map[Hash]Entry)
	for _, name := range names {
		e := a.entries[name]
		e.RefusedHere = time.Time{}
		if e != (Entry{}) {
			found[name] = e.moved(now, now) // the clock may have been set since
		}
	}
	return found
}

// Received converts an excerpt to the times of this node's clock. The other node has made the
// excerpt between asked and now. If x.Made lies in that interval, the times stay as they are.
func (x Excerpt) Received(asked time.Time) Excerpt {
	now := time.Now()
	delay := min(max(now.Sub(x.Made), 0), now.Sub(asked))
	out := Excerpt{Proven: x.Proven, Made: now.Add(-delay)}
	convert := func(entries map[Hash]Entry) map[Hash]Entry {
		converted := make(map[Hash]Entry)
		for name, e := range entries {
			// A time in the future would overrule the registry's next responses.
			if e.newest().Sub(x.Made) < time.Millisecond {
				converted[name] = e.moved(x.Made, out.Made)
			}
		}
		return converted
	}
	out.Login = convert(x.Login)
	out.Content = convert(x.Content)
	return out
}

// OnlyRefusals returns the login's refusals that no permission has followed.
func (x Excerpt) OnlyRefusals() Excerpt {
	out := Excerpt{Login: make(map[Hash]Entry), Made: x.Made}
	for name, e := range x.Login {
		if e.Refused.After(e.Allowed) {
			out.Login[name] = e.refusals()
		}
	}
	return out
}

// Adopt merges another node's excerpt. It waits for the disk as Sync does.
func (s *Store) Adopt(slow Hash, x Excerpt) {
	if len(x.Login) == 0 {
		return
	}
	s.mu.Lock()
	a := s.accountWithID(s.idOf(slow))
	a.proven = a.proven || x.Proven
	for name, e := range x.Login {
		e = s.withoutSuspectPermission(e, lossKey)
		e = s.withoutSuspectPermission(e, s.userLossKey(a.user))
		s.merge(a, name, e)
	}
	for name, e := range x.Content {
		s.merge(s.content, name, e)
	}
	s.trim()
	refusal := s.unsaved.refusal
	s.mu.Unlock()
	if refusal {
		s.saveRefusals()
	}
}
