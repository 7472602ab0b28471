package grants

import (
	"context"
	"time"
)

const (
	syncDelay      = time.Second     // after a permission is written
	retryInterval  = 5 * time.Second // after a write has failed
	expireInterval = time.Hour
	// diskTimeout is how long a refusal waits for the disk. A pull may go on after a refusal, such
	// as a 404 for a signature, so a hanging disk must not hold its client.
	diskTimeout = 5 * time.Second
)

type entryKey struct {
	account *account
	name    Hash
}

// changes says what the file lacks.
type changes struct {
	entries map[entryKey]struct{}
	refusal bool // one of them has a new refusal
	rewrite bool // the file has to be written anew
}

// These arguments of save say whether it waits for the disk even if it has written no refusal.
const (
	andSync     = true
	withoutSync = false
)

// noteChange has an entry written. The caller holds s.mu.
func (s *Store) noteChange(a *account, name Hash, refusal bool) {
	if s.journal == nil || a.id == (Hash{}) {
		return
	}
	if s.unsaved.entries == nil {
		s.unsaved.entries = make(map[entryKey]struct{})
	}
	s.unsaved.entries[entryKey{a, name}] = struct{}{}
	s.unsaved.refusal = s.unsaved.refusal || refusal
	s.wake()
}

// noteRewrite has the file written anew. The caller holds s.mu.
func (s *Store) noteRewrite() {
	s.unsaved.rewrite = true
	s.wake()
}

func (s *Store) wake() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// Sync returns when a restart cannot bring back any permission that a login's refusals have ended,
// or when the disk has hung for diskTimeout. ctx ends only the wait for the login's slow hash.
func (s *Store) Sync(ctx context.Context, l Login) {
	s.mu.Lock()
	a := s.accountOf(l)
	s.mu.Unlock()
	s.awaitHash(ctx, a)
	s.suspendIfUnhashed(a)
	s.saveRefusals()
}

func (s *Store) suspendIfUnhashed(a *account) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case a.hashDropped:
		s.noteLostRefusals(a)
	case a.id == (Hash{}):
		s.suspendFor(a)
	}
}

// noteDroppedHashes accounts for the slow hashes that Close has dropped.
func (s *Store) noteDroppedHashes() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.byLogin {
		if a.hashDropped {
			s.noteLostRefusals(a)
		}
	}
}

// noteLostRefusals handles the refusals of an account that will never have a slow hash. They may
// be meant for any unclaimed account of the same user, so those accounts lose their permissions.
// Other users lose nothing. The caller holds s.mu.
func (s *Store) noteLostRefusals(a *account) {
	if !a.hasRefusal() {
		return
	}
	for other := range s.unclaimed {
		if other.user != a.user {
			continue
		}
		for name, e := range other.entries {
			other.entries[name] = e.refusals()
		}
	}
	s.merge(s.content, s.userLossKey(a.user), Entry{Refused: time.Now()})
	s.releaseSuspended(a)
	s.noteRewrite()
}

// userLossKey names the entry in s.content that says when a user's refusals were last lost.
func (s *Store) userLossKey(user Hash) Hash { return s.keyed("loss", user) }

// withoutSuspectPermission returns another node's entry without its permission, if the permission
// is older than the loss of refusals that key names. A lost refusal may have ended it. The caller
// holds s.mu.
func (s *Store) withoutSuspectPermission(e Entry, key Hash) Entry {
	if e.Allowed.Before(s.content.entries[key].Refused) {
		return e.refusals()
	}
	return e
}

// suspendFor is called for a refused account that has no slow hash yet. Its refusals may count for
// the unclaimed accounts of the same user, so suspendFor leaves those out of the file. The caller
// holds s.mu.
func (s *Store) suspendFor(a *account) {
	for _, other := range s.unclaimedOf(a.user) {
		s.refusedUnhashed[a] = struct{}{}
		if !other.suspended {
			other.suspended = true
			s.noteRewrite()
		}
	}
}

// releaseSuspended is called when the refusals of an account can no longer count for another
// account. If it was the last one in s.refusedUnhashed, the suspended accounts return to the file.
// The caller holds s.mu.
func (s *Store) releaseSuspended(a *account) {
	_, wasListed := s.refusedUnhashed[a]
	delete(s.refusedUnhashed, a)
	if !wasListed || len(s.refusedUnhashed) > 0 {
		return
	}
	for other := range s.unclaimed {
		other.suspended = false
	}
	s.noteRewrite()
}

// load reads the file. It leaves a sound file alone, because another process may still own it.
func (s *Store) load() {
	key := s.keyed("file", Hash{})
	j := newJournal(s.cfg.Storage, key[:])
	rows, err := j.read()
	if err != nil {
		log.Warnw("cannot use the saved grants: private images work in an outage only after their next pull", "err", err)
	}
	lost := err != nil
	for _, r := range rows {
		if r.id == contentID && r.name == suspendedKey {
			lost = true
			continue
		}
		a := s.accountWithID(r.id)
		a.user = r.user
		a.proven = a.proven || r.proven
		s.merge(a, r.name, r.Entry)
	}
	s.journal = j
	if lost {
		s.PutContent(lossKey, Entry{Refused: time.Now()})
	}
	s.expire()
}

// keepFile writes changes as they come, until the store is closed.
func (s *Store) keepFile() {
	expiry := time.NewTicker(expireInterval)
	defer expiry.Stop()
	var syncDue <-chan time.Time
	for {
		saved := true
		select {
		case <-s.closed:
			return
		case <-expiry.C:
			s.expire()
			s.checkDates()
		case <-s.changed:
			saved = s.save(withoutSync)
			if syncDue == nil {
				syncDue = time.After(syncDelay)
			}
		case <-syncDue:
			saved = s.save(andSync)
			syncDue = nil
		}
		if !saved {
			s.sleep(retryInterval)
		}
	}
}

// checkDates has the file written anew if a wrong clock has dated it.
func (s *Store) checkDates() {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	if s.journal != nil && s.journal.needsNewDates() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.noteRewrite()
	}
}

// saveRefusals is save with a timeout. The refusals are still written when the disk recovers.
func (s *Store) saveRefusals() {
	timeout := time.After(diskTimeout)
	select {
	case s.writing <- struct{}{}:
	case <-timeout:
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.saveAndUnlock(withoutSync)
	}()
	select {
	case <-done:
	case <-timeout:
	}
}

// save writes the changes so far, and reports whether it could.
func (s *Store) save(sync bool) bool {
	s.writing <- struct{}{}
	return s.saveAndUnlock(sync)
}

// saveAndUnlock is save for a caller that holds s.writing. It releases that lock.
func (s *Store) saveAndUnlock(sync bool) bool {
	defer func() { <-s.writing }()
	j := s.journal
	if j == nil {
		return true
	}
	var err error
	rows, taken := s.takeChanges(j.mayAppend())
	switch {
	case taken.rewrite:
		err = j.replace(rows)
	case len(rows) > 0:
		err = j.append(rows, taken.refusal)
	}
	if err == nil && sync {
		err = j.sync()
	}
	if err != nil {
		j.discard(err)
		s.mu.Lock()
		s.noteRewrite()
		s.mu.Unlock()
	}
	return err == nil
}

// takeChanges returns the rows to write. They are all rows if taken.rewrite is set.
func (s *Store) takeChanges(mayAppend bool) (rows []row, taken changes) {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken = s.unsaved
	s.unsaved = changes{}
	taken.rewrite = taken.rewrite || len(taken.entries) > 0 && !mayAppend
	add := func(a *account, name Hash) {
		if e, ok := a.entries[name]; ok && !a.suspended {
			rows = append(rows, row{id: a.id, user: a.user, proven: a.proven, name: name, Entry: e})
		}
	}
	if !taken.rewrite {
		for key := range taken.entries {
			add(key.account, key.name)
		}
		return rows, taken
	}
	if len(s.refusedUnhashed) > 0 {
		rows = append(rows, row{id: contentID, name: suspendedKey})
	}
	for _, a := range s.byID {
		for name := range a.entries {
			add(a, name)
		}
	}
	return rows, taken
}
