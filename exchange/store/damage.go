package store

import "github.com/opencontainers/go-digest"

// retireDamaged takes a blob that has wrong bytes out of use. Its good pieces are kept: the file
// becomes a partial blob whose journal lists all pieces, and the next Begin hashes them and keeps
// those that match, so that only the bad ones are fetched again. A blob that has only one piece,
// or whose file is in the external directory, is removed instead.
func (s *Store) retireDamaged(e *entry, checks *pieceChecks, why error) {
	s.damageMu.Lock()
	defer s.damageMu.Unlock()
	d := e.digest
	partial := &entry{digest: d, layout: checks.layout, state: stateBusy}
	s.mu.Lock()
	drop := len(checks.hashes) < 2 || e.external
	if s.entries[d] != e || e.state != stateComplete {
		s.mu.Unlock()
		return
	}
	s.scrubs.Corrupt++
	if !drop {
		partial.class = e.class
		partial.public = e.public
		s.unsynced.remove(e)
		delete(s.forClients, e)
		s.addEntry(partial)
	}
	s.mu.Unlock()
	if drop {
		s.dropDamaged(e, why)
		return
	}
	e.retired.Store(true)
	s.sums.forget(e)
	log.Errorw("blob is damaged, keeping its good pieces", "blob", d, "bytes", checks.layout.size, "err", why)
	kept, err := s.moveBackToPartial(d, checks)
	room := kept.bytes
	if err != nil {
		log.Warnw("good pieces of damaged blob are lost", "blob", d, "err", err)
		room = 0
	}
	s.removeSidecar(partial)
	s.remove(s.paths.blob(d)) // if it could not be moved
	s.partialClosed(partial, kept, room)
	s.notifyEvicted(&removal{evicted: []digest.Digest{d}})
}

// moveBackToPartial turns a complete blob into a partial one: it writes a journal that lists all
// pieces, and moves the data file from blobs/ back to partial/. A crash in between leaves a
// complete blob, or files that Open removes.
func (s *Store) moveBackToPartial(d digest.Digest, checks *pieceChecks) (kept journaled, err error) {
	journal := journalHeader(d, checks.layout)
	for i, sum := range checks.hashes {
		r := record{piece: i, hash: sum, at: int64(len(journal))}
		journal = r.append(journal)
		kept.add(r, checks.layout)
	}
	if err := s.writeFile(s.paths.journal(d), journal, false); err != nil {
		return kept, err
	}
	return kept, s.disk.Rename(s.paths.blob(d), s.paths.partial(d))
}

// dropDamaged removes a complete blob whose file is missing or wrong, even if it is in use.
func (s *Store) dropDamaged(e *entry, why error) {
	if s.drop(e) {
		log.Errorw("blob file missing or damaged, dropping blob", "blob", e.digest, "bytes", e.layout.size, "err", why)
	}
}

// drop removes a complete blob, even if it is in use. It returns false if the blob was removed
// already.
func (s *Store) drop(e *entry) bool {
	var out removal
	defer s.notifyEvicted(&out)
	defer s.deleteFiles(&out)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.entries[e.digest] != e || e.state != stateComplete {
		return false
	}
	s.removeEntry(e, &out)
	return true
}
