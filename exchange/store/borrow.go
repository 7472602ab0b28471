package store

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

// The store deletes its copy of an unsynced blob as soon as the external directory has a verified
// file of that blob, so that the copy never reaches the disk. But the other program may delete its
// file right after unpacking it. So the store borrows the file: it keeps the file open for
// externalMinAge, and copies it back if the other program deletes it.

const (
	// The store pauses between two looks for the external files of unsynced blobs. The pause is
	// borrowPause, plus borrowPauseEach for each such blob.
	borrowPause     = 20 * time.Millisecond
	borrowPauseEach = 2 * time.Millisecond
	// maxBorrowed is how many files may be borrowed. Further blobs are left to syncExternal.
	maxBorrowed = 1024
)

// descriptorDir has a name for each open file. Only Linux has it.
const descriptorDir = "/proc/self/fd/"

// descriptorPath returns a name that opens a file again, also after it was deleted.
func descriptorPath(f *os.File) string { return descriptorDir + strconv.Itoa(int(f.Fd())) }

// runBorrowing calls borrowExternal repeatedly while there are unsynced blobs, until ctx is done.
func (s *Store) runBorrowing(ctx context.Context) {
	if _, err := os.Stat(descriptorDir); err != nil {
		return
	}
	for ctx.Err() == nil {
		if waiting := s.borrowExternal(ctx); waiting > 0 {
			sleep.For(ctx, borrowPause+time.Duration(waiting)*borrowPauseEach)
			continue
		}
		select {
		case <-s.committed:
		case <-ctx.Done():
		}
	}
}

// borrowExternal replaces unsynced blobs by their external files, and returns how many it has
// tried.
func (s *Store) borrowExternal(ctx context.Context) int {
	list := s.listUnsynced(func(e *entry) bool { return e.state == stateComplete && len(s.borrowed) < maxBorrowed })
	for _, e := range list {
		if f := s.openVerified(ctx, e); f != nil && !s.dropOwnCopy(e, f) {
			_ = f.Close()
		}
	}
	return len(list)
}

func (s *Store) listBorrowed() []*entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.borrowed))
}

// reviewBorrowed copies the borrowed files back that the other program has deleted. It closes them,
// and also those that have lasted for externalMinAge or are no longer needed.
func (s *Store) reviewBorrowed(ctx context.Context) {
	for _, e := range s.listBorrowed() {
		s.mu.Lock()
		needless, old := s.entries[e.digest] != e || !e.external, s.now().Sub(e.completed) >= externalMinAge
		s.mu.Unlock()
		_, err := s.external.stat(e.digest)
		if err != nil && !needless {
			if err := s.copyBack(ctx, e); err != nil {
				s.dropExternal(e, err)
			}
		}
		if err != nil || needless || old {
			s.giveBack(e)
		}
	}
}

// giveBack closes the borrowed file of an entry, if it has one.
func (s *Store) giveBack(e *entry) {
	e.load.Lock()
	s.mu.Lock()
	f := s.borrowed[e]
	delete(s.borrowed, e)
	s.mu.Unlock()
	e.load.Unlock()
	if f != nil {
		_ = f.Close()
	}
}

// copyPinned copies external blobs that are pinned, because the other program does not know about
// pins and may delete them.
func (s *Store) copyPinned(ctx context.Context) {
	var list []*entry
	s.mu.Lock()
	for d := range s.pins.until {
		if e := s.entries[d]; e != nil && e.external && s.isPinned(d) {
			list = append(list, e)
		}
	}
	s.mu.Unlock()
	for _, e := range list {
		if err := s.copyBack(ctx, e); err != nil && ctx.Err() == nil {
			log.Warnw("cannot copy pinned blob from the external directory", "blob", e.digest, "err", err)
		}
	}
}

// copyBack gives the store its own copy of an external blob. The blob is served meanwhile.
func (s *Store) copyBack(ctx context.Context, e *entry) error {
	b, err := s.get(ctx, e.digest, false)
	if err != nil {
		return err
	}
	defer b.Close()
	if err := s.makeRoom(newBlob(b.Size())); err != nil {
		return err
	}
	s.mu.Lock()
	temp := s.nextTrash()
	s.count(e, b.Size())
	s.mu.Unlock()
	defer s.remove(temp)
	err = s.writeCopy(ctx, temp, b)

	e.load.Lock()
	defer e.load.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && (s.entries[e.digest] != e || !e.external) {
		err = ErrNotFound
	}
	if err == nil {
		err = s.disk.Rename(temp, s.paths.blob(e.digest))
	}
	if err != nil {
		s.count(e, -b.Size())
		return err
	}
	e.external, e.inIndex = false, false
	s.byUse.requeue(e)
	return nil
}

// writeCopy writes a blob to a new file. It syncs after each step, so that little memory is dirty.
func (s *Store) writeCopy(ctx context.Context, name string, b *Blob) error {
	f, err := s.disk.Open(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	_, err = f.Allocate(b.Size())
	for off := int64(0); off < b.Size() && err == nil; off += flushStep {
		err = copyRange(io.NewOffsetWriter(f, off), b, off, min(flushStep, b.Size()-off))
		err = errors.Join(err, f.Sync(), ctx.Err())
	}
	return errors.Join(err, f.Close())
}
