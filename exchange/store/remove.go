package store

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/blobid"
)

// OnEvict adds a function to call after a blob, complete or not, has left the store, be it
// evicted, deleted or found damaged. It runs in the goroutine whose call made the blob leave,
// and must not call Begin or Put. The blob may be back by then.
func (s *Store) OnEvict(f func(digest.Digest)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onEvict = append(s.onEvict, f)
}

// Delete removes a blob, complete or not. ErrInUse while a Blob or Partial of it is open,
// ErrPinned while a pin holds it.
func (s *Store) Delete(d digest.Digest) (err error) {
	defer describe("delete", d, &err)
	if err := s.startOp(); err != nil {
		return err
	}
	defer s.ops.Done()
	var out removal
	defer s.notifyEvicted(&out)
	defer s.deleteFiles(&out)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch e := s.entries[d]; {
	case e == nil:
		return ErrNotFound
	case !e.idle():
		return ErrInUse
	case s.isPinned(d):
		return ErrPinned
	default:
		s.removeEntry(e, &out)
		return nil
	}
}

// removal lists what is left to do for entries that were removed from Store.entries. The caller does
// it after it has released Store.mu, because it may take long.
type removal struct {
	files   []string        // in trash/, to delete; that takes long for large files
	evicted []digest.Digest // for the OnEvict functions
}

// removeEntry removes an entry from s.entries and moves its data to trash/, so that the same blob
// can be begun again at once. It cannot fail: a file that cannot be moved is found by the next
// Open, or overwritten by the next blob of that digest. Store.mu must be held.
func (s *Store) removeEntry(e *entry, out *removal) {
	s.sums.forget(e)
	s.forgetEntry(e, out)
	s.removeFiles(e, out)
}

// forgetEntry removes an entry from s.entries, and leaves its files. Store.mu must be held.
func (s *Store) forgetEntry(e *entry, out *removal) {
	delete(s.entries, e.digest)
	delete(s.names, blobid.Of(e.digest))
	s.unsynced.remove(e)
	delete(s.forClients, e)
	if e.external || e.state == stateComplete || e.state == stateResumable {
		out.evicted = append(out.evicted, e.digest)
	}
	if !e.external {
		s.count(e, -e.room())
		s.setUnallocated(e, 0)
	}
}

// removeFiles moves the data of an entry to trash/ and deletes its other files. Store.mu must
// be held.
func (s *Store) removeFiles(e *entry, out *removal) {
	s.removeCheckpoints(e)
	switch {
	case e.external:
		s.removeSidecar(e)
	case e.state == stateComplete:
		s.moveToTrash(s.paths.blob(e.digest), out)
		s.removeSidecar(e)
	default:
		s.moveToTrash(s.paths.partial(e.digest), out)
		s.remove(s.paths.journal(e.digest))
	}
}

// moveToTrash moves a file to trash/ and adds its new name to out, for deleteFiles. Store.mu must
// be held.
func (s *Store) moveToTrash(name string, out *removal) {
	trash := s.nextTrash()
	out.files = append(out.files, trash)
	if err := s.disk.Rename(name, trash); err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warnw("moving blob to trash failed, deleting it in place", "file", name, "err", err)
		s.remove(name)
	}
}

// nextTrash returns a new name in trash/. Store.mu must be held.
func (s *Store) nextTrash() string {
	s.trashSeq++
	return filepath.Join(s.paths.trash(), strconv.FormatUint(s.trashSeq, 10))
}

// deleteFiles deletes the files that were moved to trash/.
func (s *Store) deleteFiles(out *removal) {
	for _, name := range out.files {
		s.remove(name)
	}
	out.files = nil
}

// notifyEvicted calls the OnEvict functions for each blob in out.
func (s *Store) notifyEvicted(out *removal) {
	s.mu.Lock()
	callbacks := slices.Clone(s.onEvict)
	s.mu.Unlock()
	for _, d := range out.evicted {
		for _, f := range callbacks {
			f(d)
		}
	}
	out.evicted = nil
}

// discardEntry removes an entry and its files. Nobody but the caller may be using the entry.
func (s *Store) discardEntry(e *entry) {
	var out removal
	s.mu.Lock()
	s.removeEntry(e, &out)
	s.mu.Unlock()
	s.deleteFiles(&out)
}

// remove deletes a file. If that fails, it only logs the error: the next Open finds the file and
// deletes it.
func (s *Store) remove(name string) {
	if err := s.disk.Remove(name); err != nil {
		log.Warnw("deleting file failed", "file", name, "err", err)
	}
}
