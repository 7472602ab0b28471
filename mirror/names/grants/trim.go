package grants

import (
	"maps"
	"slices"
	"time"
)

// accountSize is how many entries an account itself counts as, towards the limit of the store.
const accountSize = 8

// trim frees a quarter of a full store. Logins that may be made up go first, then the oldest
// entries. The caller holds s.mu.
func (s *Store) trim() {
	if s.size <= s.maxEntries {
		return
	}
	hasRoom := func() bool { return s.size <= s.maxEntries/4*3 }
	s.noteRewrite()
	for _, a := range s.oldestAccounts() {
		if !a.proven && !hasRoom() {
			s.forget(a)
		}
	}
	for _, old := range s.oldestEntries() {
		e, present := old.account.entries[old.name]
		switch {
		case hasRoom():
			return
		case !present:
		case old.account != s.content && (!e.LastRefusal().IsZero() || len(old.account.entries) == 1):
			s.forget(old.account)
		default:
			delete(old.account.entries, old.name)
			s.size--
		}
	}
}

// expire forgets the logins about which the registry has said nothing for s.maxAge.
func (s *Store) expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.oldestAccounts() {
		if len(a.entries) > 0 && time.Since(a.newest) > s.maxAge {
			s.forget(a)
			s.noteRewrite()
		}
	}
}

// forget removes an account, and the unclaimed accounts for which its refusals may count.
func (s *Store) forget(a *account) {
	if a.isRemoved() {
		return
	}
	if a.id == (Hash{}) && a.hasRefusal() {
		for _, other := range s.unclaimedOf(a.user) {
			s.remove(other)
		}
	}
	s.remove(a)
	s.releaseSuspended(a)
}

func (a *account) hasRefusal() bool {
	for _, e := range a.entries {
		if e.refusals() != (Entry{}) {
			return true
		}
	}
	return false
}

func (s *Store) oldestAccounts() []*account {
	all := slices.AppendSeq(slices.Collect(maps.Values(s.byLogin)), maps.Keys(s.unclaimed))
	slices.SortFunc(all, func(a, b *account) int { return a.newest.Compare(b.newest) })
	return all
}

// datedEntry is an entry with its place in the order of removal.
type datedEntry struct {
	entryKey
	at time.Time
}

// oldestEntries returns all entries, the oldest first. A login's refusal is as new as its account.
func (s *Store) oldestEntries() (all []datedEntry) {
	for _, a := range append(s.oldestAccounts(), s.content) {
		for name, e := range a.entries {
			at := e.newest()
			if a != s.content && !e.LastRefusal().IsZero() {
				at = a.newest
			}
			all = append(all, datedEntry{entryKey{a, name}, at})
		}
	}
	slices.SortFunc(all, func(a, b datedEntry) int { return a.at.Compare(b.at) })
	return all
}
