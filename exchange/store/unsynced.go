package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
)

// A client that pulls a blob writes it to the same disk, and waits for that. The store's copy is only
// a cache, so it stays in the page cache meanwhile (Partial.Postpone). Run syncs it after
// writtenBackAfter, when the kernel has usually written it anyway.
//
// Until then a power loss may leave a file of the right size with pieces missing. Readers would
// notice that by the piece hashes, but only in the middle of a response. So the blob is marked as
// unsynced. If Open finds that mark, the whole blob is checked before Get returns it.

// unsyncedMark is the mark: a bit in the mode of the sidecar. Unlike the content of a file, a mode goes
// through the file system's journal, in order with the rename of the blob.
const unsyncedMark fs.FileMode = 0o100

// unsyncedSet has the entries whose bytes may be in memory only. Store.mu guards it.
type unsyncedSet struct {
	entries map[*entry]int64 // with the bytes that count towards Config.MaxDirty
	bytes   int64            // their sum
}

func (u *unsyncedSet) add(e *entry, n int64) {
	u.entries[e] += n
	u.bytes += n
}

func (u *unsyncedSet) remove(e *entry) {
	u.bytes -= u.entries[e]
	delete(u.entries, e)
}

// allowDirty reports whether n more bytes of an entry may wait in memory, and counts them if so.
func (s *Store) allowDirty(e *entry, n int64) bool {
	if s.cfg.MaxDirty == 0 {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unsynced.bytes+n > s.cfg.MaxDirty {
		return false
	}
	s.unsynced.add(e, n)
	return true
}

// setUnsynced sets or removes the mark of a blob. If that fails, the piece hashes still protect readers.
func (s *Store) setUnsynced(e *entry, unsynced bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if unsynced {
		s.unsynced.add(e, 0)
	} else {
		s.unsynced.remove(e)
	}
	if s.entries[e.digest] == e {
		s.markSidecar(e)
	}
}

// listUnsynced returns the unsynced entries that match. It calls match with Store.mu held.
func (s *Store) listUnsynced(match func(*entry) bool) []*entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(s.unsynced.entries)), func(e *entry) bool { return !match(e) })
}

// syncDue syncs the blobs that have waited long enough or are pinned, and partials that were given up.
func (s *Store) syncDue(ctx context.Context) {
	blobs := s.listUnsynced(func(e *entry) bool {
		return e.state == stateComplete && (s.now().Sub(e.completed) >= writtenBackAfter || s.isPinned(e.digest))
	})
	for _, e := range blobs {
		if ctx.Err() == nil {
			s.syncBlob(ctx, e)
		}
	}
	partials := s.listUnsynced(func(e *entry) bool {
		return e.state == stateResumable && s.now().Sub(e.used) >= writtenBackAfter
	})
	for _, e := range partials {
		if f, err := s.disk.Open(s.paths.partial(e.digest), os.O_RDONLY); err == nil {
			_ = errors.Join(f.Sync(), f.Close()) // Begin hashes the pieces
		}
		s.mu.Lock()
		if e.state == stateResumable {
			s.unsynced.remove(e)
		}
		s.mu.Unlock()
	}
}

// syncBlob makes a complete blob durable, or drops it if the disk fails.
func (s *Store) syncBlob(ctx context.Context, e *entry) {
	if e.unconfirmed.Load() {
		b, err := s.get(ctx, e.digest, false)
		if err != nil {
			return
		}
		_ = b.Close()
	}
	f, err := s.disk.Open(s.paths.blob(e.digest), os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		s.setUnsynced(e, false)
	}
	if err != nil {
		return
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		s.syncFailed.Store(true)
		s.dropDamaged(e, err)
		return
	}
	s.syncMediaType(e)
	s.syncBlobDir(e.digest)
	s.setUnsynced(e, false)
}

// syncMediaType syncs the sidecar of a blob that has a media type, which cannot be computed again.
func (s *Store) syncMediaType(e *entry) {
	s.mu.Lock()
	mediaType := e.mediaType
	s.mu.Unlock()
	if mediaType == "" {
		return
	}
	f, err := s.disk.Open(s.paths.meta(e.digest), os.O_RDONLY)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warnw("syncing sidecar failed", "blob", e.digest, "err", err)
	}
}

// checkUnconfirmed checks the whole blob if Open has found it marked as unsynced, unless it has
// been checked since.
func (b *Blob) checkUnconfirmed(ctx context.Context) error {
	for off := int64(0); off < b.Size() && b.e.unconfirmed.Load(); off += b.PieceSize() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := b.Check(off, 1); err != nil { // the first read of a piece hashes all of it
			return fmt.Errorf("%w: %w", ErrNotFound, err)
		}
	}
	b.e.unconfirmed.Store(false)
	return nil
}
