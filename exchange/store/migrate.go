package store

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"sync/atomic"

	"github.com/opencontainers/go-digest"
)

// Up to format 3, a public blob was named by its digest alone. Such a blob is called bare here. Open
// renames the blobs for which the caller knows a registry. The others stay bare until somebody wants
// them from a listed registry (migrate_claim.go), or until they are evicted.
//
// The store keeps no state of the migration. After a crash the caller plans the same moves again, and
// a move whose source is gone does nothing.

// Migration says which names the blobs of earlier formats get.
type Migration struct {
	// Plan is called by Open, before that evicts anything. It may read the store. It is nil if no
	// earlier release has run since the store was last Migrated.
	Plan func(*Store) Plan
	// Listed returns the registries that may have any bare blob. The result may change.
	Listed func() []string
}

// Plan is the result of Migration.Plan.
type Plan struct {
	Moves Moves
	Pins  []Pin // replace those with the same names
}

// Moves has the new names of each blob, and says for each whether it gets the public mark.
type Moves map[digest.Digest]map[digest.Digest]bool

// Add gives the blob from the name to. With equal names, it only sets the mark.
func (m Moves) Add(from, to digest.Digest, public bool) {
	if m[from] == nil {
		m[from] = make(map[digest.Digest]bool, 1)
	}
	m[from][to] = m[from][to] || public
}

// migration is the state of a Migration.
type migration struct {
	unfinished atomic.Bool // there are waiting moves, or pins to write
	bare       *bareBlobs  // nil if Open has left none

	// Guarded by Store.mu.
	waiting Moves      // the moves that are still to be made
	holds   nameCounts // the sources of those that a pin waits for
}

// Migrated reports whether all of Migration.Plan is done and durable. If the disk is full, Run
// finishes it later.
func (s *Store) Migrated() bool { return !s.migration.unfinished.Load() }

// Peek is Get for a Plan: it does not count as a use.
func (s *Store) Peek(name digest.Digest) (*Blob, error) {
	return s.get(context.Background(), name, false)
}

// migrate carries out Config.Migration. Only Open calls it.
func (s *Store) migrate() {
	if planner := s.cfg.Migration.Plan; planner != nil {
		s.recoverPublicMarks()
		plan := planner(s)
		pins := s.pins.active(s.now())
		for _, p := range plan.Pins {
			pins[p.Name] = p
		}
		s.pins = newPinSet(pins)
		s.migration.waiting = plan.Moves
		s.migration.holds = make(nameCounts)
		for from, names := range plan.Moves {
			if s.isAnyPinned(names) {
				s.migration.holds[from]++
				s.held[from]++
			}
		}
		s.migration.unfinished.Store(len(s.entries) > 0 || len(pins) > 0)
		s.finishPlan()
	}
	s.migration.bare = s.findBareBlobs()
}

// isAnyPinned reports whether a pin holds one of the names. Store.mu must be held.
func (s *Store) isAnyPinned(names map[digest.Digest]bool) bool {
	for name := range names {
		if s.isPinned(name) {
			return true
		}
	}
	return false
}

// recoverPublicMarks reads the marks from the sidecars. After a downgrade, the index lacks them.
func (s *Store) recoverPublicMarks() {
	for name, e := range s.entries {
		if !e.inIndex || e.public || isBare(name) {
			continue
		}
		if meta, err := os.Stat(s.paths.meta(name)); err == nil && hasPublicMark(meta) {
			e.public = true
			e.inIndex = false
		}
	}
}

// continueMigration does what a full disk has prevented, and notices newly listed registries.
func (s *Store) continueMigration() {
	s.finishPlan()
	s.indexBareBlobs()
}

// finishPlan tries to do what is left of the plan.
func (s *Store) finishPlan() {
	if s.Migrated() {
		return
	}
	if err := s.carryOutPlan(); err != nil {
		log.Warnw("cannot finish the migration of the cache, trying again later", "err", err)
		return
	}
	s.mu.Lock()
	s.migration.waiting = nil
	s.mu.Unlock()
	s.migration.unfinished.Store(false)
	log.Infow("migrated the cache", "dir", s.cfg.Dir)
}

// carryOutPlan makes the waiting moves, and only then writes the pins. Until then, the old pins on
// the disk tell the next Plan which moves they need.
func (s *Store) carryOutPlan() (err error) {
	s.mu.Lock()
	sources := slices.Sorted(maps.Keys(s.migration.waiting))
	s.mu.Unlock()
	for _, from := range sources {
		err = cmp.Or(s.makeWaitingMove(from), err)
	}
	for _, dir := range s.paths.dirs() {
		err = cmp.Or(err, s.disk.SyncDir(dir))
	}
	if err == nil && len(s.Pins()) > 0 {
		err = s.EditPins(func(p Pin) Pin { return p })
	}
	if err != nil {
		return err
	}
	s.saveIndex(anyChange) // the old one may lack public marks
	s.indexMu.Lock()
	defer s.indexMu.Unlock()
	if s.index.failed {
		return errors.New("cannot save the index")
	}
	return nil
}

// makeWaitingMove gives a blob its new names. It fails only if the disk is full. After any other
// error the blob has to be fetched again.
func (s *Store) makeWaitingMove(from digest.Digest) error {
	s.mu.Lock()
	names := s.migration.waiting[from]
	s.mu.Unlock()
	err := s.move(from, names)
	if isNoSpace(err) {
		return err
	}
	if err != nil {
		log.Warnw("cannot migrate a blob", "blob", from, "err", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.migration.waiting, from)
	if s.migration.holds[from] > 0 {
		s.migration.holds.remove(from)
		s.held.remove(from)
	}
	return nil
}
