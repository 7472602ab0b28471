package grants

import "time"

// This file has the changes that concern all logins at once.

// RefuseContent records a refusal of a name that counts for all logins. It waits for the disk as Sync
// does.
func (s *Store) RefuseContent(name Hash, at time.Time) {
	s.PutContent(name, Entry{Refused: at})
	s.saveRefusals()
}

// Extend gives each login its permission for the name from also for the name to, unless the last
// response to that login was a refusal of to. It is for migrations, which call Flush when they are done.
func (s *Store) Extend(from, to Hash) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.byID {
		allowed := a.entries[from].Allowed
		own := a.entries[to]
		if a != s.content && !allowed.IsZero() && !own.LastRefusal().After(own.Allowed) {
			s.merge(a, to, Entry{Allowed: allowed})
		}
	}
	s.trim()
}

// Flush returns when all changes so far are on disk, or could not be written.
func (s *Store) Flush() { s.save(andSync) }
