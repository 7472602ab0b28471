package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/opencontainers/go-digest"
)

// The external directory, Config.ExternalDir, belongs to another program. Nothing there says who
// may read a blob, and a private one must not be served to all who know its digest. The store
// therefore serves a blob from there only after Adopt, under the name that the caller has
// authorized. If the store has its own copy of a blob that is also in the external directory, it
// verifies the external file and then deletes its copy. Of an external blob the store has only the
// sidecar. Such a blob takes no room in the store, and leaves it when the other program deletes
// the file.

// externalMinAge is how old a file in the external directory must be before the store relies on
// it. Some programs, such as containerd with discard_unpacked_layers, delete layers once they are
// unpacked.
const externalMinAge = 10 * time.Minute

// Adopt makes a blob in the external directory a complete blob of the store, under the name d. It
// hashes the whole blob, which takes about 1 s for each GB. The caller has checked that whoever
// asks for d may read it. Adopt returns ErrNotFound if the directory does not have the blob or its
// content does not match d, and ErrInUse while the blob is arriving.
func (s *Store) Adopt(d digest.Digest) error { return s.AdoptContext(context.Background(), d) }

// AdoptContext is Adopt, but stops hashing when ctx ends.
func (s *Store) AdoptContext(ctx context.Context, d digest.Digest) (err error) {
	defer describe("adopt", d, &err)
	if err := checkDigest(d); err != nil {
		return err
	}
	if s.external == nil || IsFile(d) {
		return ErrNotFound
	}
	if err := s.startOp(); err != nil {
		return err
	}
	defer s.ops.Done()
	_, err, _ = s.adopting.Do(string(d), func() (any, error) { return nil, s.adopt(ctx, d) })
	switch {
	case errors.Is(err, ErrComplete):
		return nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, ErrCorrupt):
		return fmt.Errorf("%w: %w", ErrNotFound, err)
	}
	return err
}

// adopt does the work of Adopt. It adds the entry only after it has hashed the file, so that a pull
// of the same blob is not blocked meanwhile.
func (s *Store) adopt(ctx context.Context, d digest.Digest) error {
	info, err := s.external.stat(d)
	if err != nil {
		return err
	}
	if own, _ := s.Stat(d); own.Complete {
		return ErrComplete
	} else if own.InUse {
		return ErrInUse
	}
	f, err := os.Open(s.external.path(d))
	if err != nil {
		return err
	}
	defer f.Close()
	e := &entry{digest: d, layout: pieceLayout{info.Size(), s.cfg.PieceSize(info.Size())}, external: true}
	side, states, err := s.computeSidecar(ctx, e, f)
	if err != nil {
		return err
	}
	if err := s.addExternal(e); err != nil {
		return err
	}
	if err := s.writeSidecar(d, side, false); err != nil {
		log.Warnw("writing sidecar failed", "blob", d, "err", err)
	}
	s.writeStates(e, e.layout, states)
	checks := newPieceChecks(side)
	checks.states = states
	s.markComplete(e, checks, 0)
	log.Infow("serving blob from the external directory", "blob", d, "bytes", info.Size())
	return nil
}

// addExternal adds the entry of an external blob. The errors are those of vacate.
func (s *Store) addExternal(e *entry) error {
	var out removal
	defer s.deleteFiles(&out)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.vacate(e.digest, &out); err != nil {
		return err
	}
	s.listEntry(e)
	return nil
}

// dropExternal removes a blob whose external file was deleted. That is no fault.
func (s *Store) dropExternal(e *entry, why error) {
	if s.drop(e) {
		log.Infow("blob has left the external directory", "blob", e.digest, "err", why)
	}
}

// recoverExternal adds an external blob to s.entries when the store is opened; meta describes its
// sidecar. It returns false if the external file is gone or does not fit the sidecar.
func (s *Store) recoverExternal(d digest.Digest, meta fs.FileInfo) bool {
	if s.external == nil || meta == nil || checkDigest(d) != nil {
		return false
	}
	info, err := s.external.stat(d)
	if err != nil {
		return false
	}
	side, err := s.readSidecarHeader(d)
	if err != nil || side.layout.size != info.Size() || !s.acceptsPieceSize(side.layout) {
		return false
	}
	s.listEntry(&entry{
		digest: d, layout: side.layout, mediaType: side.text, state: stateComplete, external: true,
		used: meta.ModTime(), stamped: meta.ModTime(), public: hasPublicMark(meta),
	})
	return true
}

// syncExternal drops external blobs whose file is gone, and deletes the store's own copies of
// blobs that the external directory has had for externalMinAge.
func (s *Store) syncExternal(ctx context.Context) {
	if s.external == nil {
		return
	}
	there, err := s.external.list()
	if err != nil {
		log.Debugw("cannot list the external directory", "err", err)
		return
	}
	for _, e := range s.idleBlobs() {
		s.mu.Lock()
		external, borrowed := e.external, s.borrowed[e] != nil
		s.mu.Unlock()
		if borrowed || external == there[e.content()] {
			continue // true for most blobs, which then cost no system call
		}
		info, err := s.external.stat(e.digest)
		switch {
		case external && errors.Is(err, ErrNotFound):
			s.dropExternal(e, err)
		case external || err != nil || IsFile(e.digest):
		case s.now().Sub(info.ModTime()) >= externalMinAge:
			if f := s.openVerified(ctx, e); f != nil {
				s.dropOwnCopy(e, nil)
				_ = f.Close()
			}
		}
	}
}

// idleBlobs lists the complete blobs that nobody uses.
func (s *Store) idleBlobs() (out []*entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if e.state == stateComplete && e.idle() {
			out = append(out, e)
		}
	}
	return out
}

// openVerified opens the external file of a blob, if it may replace the store's own copy: the blob
// is not pinned, and the file has the right bytes. Otherwise it returns nil.
func (s *Store) openVerified(ctx context.Context, e *entry) *os.File {
	s.mu.Lock()
	pinned := s.isPinned(e.digest)
	s.mu.Unlock()
	if _, err := s.external.stat(e.digest); err != nil || pinned {
		return nil
	}
	f, err := os.Open(s.external.path(e.digest))
	if err != nil {
		return nil
	}
	if !s.verifyExternal(ctx, e, f) {
		_ = f.Close()
		return nil
	}
	return f
}

// verifyExternal reports whether f matches the piece hashes of a complete blob. It does not read a
// file again that has failed before, unless the file has changed.
func (s *Store) verifyExternal(ctx context.Context, e *entry, f *os.File) bool {
	info, err := f.Stat()
	if err != nil {
		return false
	}
	e.load.Lock()
	rejected := e.rejected.Equal(info.ModTime())
	e.load.Unlock()
	if rejected {
		return false
	}
	side, err := s.readSidecar(e.digest)
	if err != nil {
		return false
	}
	if info.Size() != side.Size {
		err = fmt.Errorf("%d bytes instead of %d", info.Size(), side.Size)
	}
	checks := newPieceChecks(side)
	for i := 0; i < len(side.Hashes) && err == nil; i++ {
		if ctx.Err() != nil {
			return false
		}
		_, err = checks.hashPiece(f, i)
	}
	if err != nil {
		log.Warnw("file in the external directory is damaged, keeping own copy", "file", f.Name(), "err", err)
		e.load.Lock()
		defer e.load.Unlock()
		e.rejected = info.ModTime()
	}
	return err == nil
}

// dropOwnCopy deletes the store's own copy of a blob after openVerified, and reports whether it did.
// From then on the store serves the external file, and compares it with the same checksums.
// Open Blobs keep the old file. borrowed may be nil (borrow.go).
func (s *Store) dropOwnCopy(e *entry, borrowed *os.File) bool {
	var out removal
	defer s.deleteFiles(&out)
	e.load.Lock()
	defer e.load.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.entries[e.digest] != e || e.external || s.isPinned(e.digest) {
		return false
	}
	if borrowed != nil {
		if len(s.borrowed) >= maxBorrowed {
			return false
		}
		s.borrowed[e] = borrowed
	} else { // a borrowed file is new, and a scrub would take it out of the page cache
		e.scrubbed = time.Time{}
	}
	s.setClass(e, classWanted)
	e.external, e.inIndex = true, false
	s.count(e, -e.room())
	s.unsynced.remove(e)
	s.moveToTrash(s.paths.blob(e.digest), &out)
	log.Infow("blob is in the external directory, deleting own copy", "blob", e.digest, "bytes", e.room())
	return true
}
