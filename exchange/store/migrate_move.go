package store

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"slices"

	"github.com/opencontainers/go-digest"
)

// A move first gives the sidecar or journal its new name, then the data, and removes the old sidecar
// or journal last. So wherever it is interrupted, the blob is whole under one of its names, and Open
// removes the file that is left over. Hard links do that without new disk blocks.

// move gives a blob new names, each with or without the public mark. A bare blob that gets no public
// name stays too: it was public at some registry, which may still claim it.
func (s *Store) move(from digest.Digest, names map[digest.Digest]bool) error {
	var out removal
	defer s.deleteFiles(&out)
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.entries[from]
	isArriving := old != nil && old.state != stateComplete && !old.idle()
	if old == nil || s.closed || isArriving {
		return nil
	}
	order := publicLast(names)
	_, stays := names[from]
	stays = stays || isBare(from) && !names[order[len(order)-1]]
	var errs error
	for i, to := range order {
		public, isLast := names[to], i == len(order)-1 && !stays
		existing := s.entries[to]
		switch {
		case existing != nil && !isReplacedBy(existing, old):
			if public && !existing.public {
				existing.public = true
				existing.inIndex = false
				s.writePublicMark(existing)
			}
		case old.state == stateComplete || isLast: // writers cannot share a partial
			err := s.addName(old, to, public, isLast, &out)
			if isNoSpace(err) {
				return err
			}
			errs = errors.Join(errs, err)
		}
	}
	if errs == nil && !stays && s.entries[from] == old {
		s.removeEntry(old, &out)
	}
	return errs
}

// publicLast returns the names in a fixed order, with the public ones at the end.
func publicLast(names map[digest.Digest]bool) []digest.Digest {
	return slices.SortedFunc(maps.Keys(names), func(a, b digest.Digest) int {
		switch {
		case names[a] == names[b]:
			return cmp.Compare(a, b)
		case names[a]:
			return 1
		}
		return -1
	})
}

// isReplacedBy reports whether an entry has only a part of the blob that another one has whole.
func isReplacedBy(e, other *entry) bool {
	return e.state == stateResumable && e.idle() && other.state == stateComplete
}

// addName adds an entry for the bytes of old under the name to. If rename is set, it replaces old.
// Store.mu must be held.
func (s *Store) addName(old *entry, to digest.Digest, public, rename bool, out *removal) error {
	if err := s.vacate(to, out); err != nil {
		return err
	}
	e := &entry{
		digest: to, public: public, layout: old.layout, mediaType: old.mediaType, state: old.state, class: old.class,
		external: old.external, spared: old.spared, used: old.used, stamped: old.stamped, scrubbed: old.scrubbed,
	}
	e.unconfirmed.Store(old.unconfirmed.Load())
	if _, unsynced := s.unsynced.entries[old]; unsynced {
		s.unsynced.add(e, 0)
	}
	var err error
	if old.state == stateComplete {
		err = s.nameComplete(old, e, rename)
	} else {
		err = s.renamePartial(old, e)
	}
	if err != nil {
		s.unsynced.remove(e)
		return err
	}
	if rename {
		s.renameStates(old, e)
		s.sums.forget(old)
		s.forgetEntry(old, out)
	}
	if e.external {
		s.listEntry(e)
	} else {
		s.addEntry(e)
		s.count(e, e.room())
	}
	return nil
}

// nameComplete gives the files of a complete blob the name of e.
func (s *Store) nameComplete(old, e *entry, rename bool) error {
	// Links share their marks, so a private name needs a sidecar of its own.
	err := s.nameSidecar(old, e, e.public || rename)
	canBeComputed := !e.external && !IsFile(e.digest) && e.mediaType == ""
	if err != nil && !canBeComputed {
		return err
	}
	s.markSidecar(e)
	switch {
	case e.external: // the sidecar is its only file
	case rename:
		err = s.disk.Rename(s.paths.blob(old.digest), s.paths.blob(e.digest))
	default:
		err = s.disk.Link(s.paths.blob(old.digest), s.paths.blob(e.digest))
	}
	if err != nil {
		s.remove(s.paths.meta(e.digest))
		return err
	}
	if rename {
		s.remove(s.paths.meta(old.digest))
	}
	return nil
}

// nameSidecar links or copies the sidecar of old to the name of e.
func (s *Store) nameSidecar(old, e *entry, mayLink bool) error {
	if mayLink && s.disk.Link(s.paths.meta(old.digest), s.paths.meta(e.digest)) == nil {
		return nil
	}
	side, err := s.readSidecar(old.digest)
	if err == nil {
		err = s.writeSidecar(e.digest, side, true)
	}
	if err == nil {
		_ = os.Chtimes(s.paths.meta(e.digest), e.used, e.used) // only the order of eviction depends on it
	}
	return err
}

// renamePartial gives the files of a partial blob the name of e. The new journal has no proofs,
// because they are about the old name.
func (s *Store) renamePartial(old, e *entry) error {
	f, err := os.Open(s.paths.journal(old.digest))
	if err != nil {
		return err
	}
	defer f.Close()
	journal := journalHeader(e.digest, e.layout)
	_, _, err = scanJournal(f, old.digest, func(r record) {
		r.proof = nil
		r.at = int64(len(journal))
		journal = r.append(journal)
		e.journaled.add(r, e.layout)
	})
	if err != nil {
		return err
	}
	if err := s.writeFile(s.paths.journal(e.digest), journal, true); err != nil {
		return err
	}
	_ = os.Chtimes(s.paths.journal(e.digest), e.used, e.used) // only the order of eviction depends on it
	s.writePublicMark(e)
	if err := s.disk.Rename(s.paths.partial(old.digest), s.paths.partial(e.digest)); err != nil {
		s.remove(s.paths.journal(e.digest))
		return err
	}
	s.remove(s.paths.journal(old.digest))
	return nil
}

// renameStates renames the states and checkpoints of a blob. It may lack them, and works without.
func (s *Store) renameStates(old, e *entry) {
	if e.layout.size >= min(minSizeForStates, minSizeForCheckpoints) {
		_ = s.disk.Rename(s.paths.states(old.digest), s.paths.states(e.digest))
		_ = s.disk.Rename(s.paths.checkpoints(old.digest), s.paths.checkpoints(e.digest))
	}
}
