package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// fileVersion changes whenever a program changes or replaces a file. It stays the same if the disk
// loses bits.
type fileVersion struct{ size, mtime, ctime int64 }

func versionOf(info fs.FileInfo) fileVersion {
	return fileVersion{info.Size(), info.ModTime().UnixNano(), changeTime(info)}
}

// pieceChecks holds the piece hashes of a complete blob and remembers when this process has hashed
// each piece. Such a check holds for recheckAfter, and only while the file has the same version.
type pieceChecks struct {
	layout pieceLayout
	hashes []Hash
	states []State // at the start of each piece; nil if they are not known

	corrupt atomic.Bool // the blob is damaged and its file may be rewritten: every check fails

	mu      sync.Mutex // guards the fields below
	version fileVersion
	checked []time.Time // when each piece of that version was right; zero: not known
}

func newPieceChecks(o Outline) *pieceChecks {
	return &pieceChecks{layout: o.layout(), hashes: o.Hashes, checked: make([]time.Time, len(o.Hashes))}
}

// observe returns the version of the file, and forgets the checks of earlier versions. For a
// corrupt blob it keeps returning the version in which the damage was found.
func (c *pieceChecks) observe(f *os.File) (fileVersion, error) {
	info, err := f.Stat()
	if err != nil {
		return fileVersion{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if v := versionOf(info); v != c.version && !c.corrupt.Load() {
		c.version = v
		clear(c.checked)
	}
	return c.version, nil
}

// holds reports whether a check of piece i holds for a version of the file.
func (c *pieceChecks) holds(i int, v fileVersion, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return v == c.version && now.Sub(c.checked[i]) < recheckAfter
}

// note records that piece i was right in a version of the file.
func (c *pieceChecks) note(i int, v fileVersion, when time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if v == c.version {
		c.checked[i] = when
	}
}

// verify hashes the pieces that overlap the n bytes at off, except those whose check still holds. It
// returns ErrCorrupt for a wrong hash, and the error of f if a piece cannot be read.
func (c *pieceChecks) verify(f *os.File, off, n int64, now time.Time) error {
	v, err := c.observe(f)
	if err != nil {
		return err
	}
	if c.corrupt.Load() {
		return ErrCorrupt
	}
	first, end := c.layout.cover(off, n)
	for i := first; i < end; i++ {
		if c.holds(i, v, now) {
			continue
		}
		if err := c.hashPiece(f, i); err != nil {
			return err
		}
		c.note(i, v, now)
	}
	return nil
}

// hashPiece compares piece i with its hash. The errors are those of verify. After an error, no
// earlier check holds.
func (c *pieceChecks) hashPiece(r io.ReaderAt, i int) error {
	off, n := c.layout.span(i)
	sum, err := hashRange(r, off, n)
	if err == nil && sum != c.hashes[i] {
		err = ErrCorrupt
	}
	if err == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.checked)
	return fmt.Errorf("piece %d: %w", i, err)
}

// loadChecks returns the piece checks of an entry, whose data file is f. It takes them from memory
// if they are there, else from the sidecar, and if that is unreadable it computes them from the
// data.
func (s *Store) loadChecks(e *entry, f *os.File) (*pieceChecks, error) {
	e.load.Lock()
	defer e.load.Unlock()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() != e.layout.size {
		return nil, fmt.Errorf("%d bytes instead of %d: %w", info.Size(), e.layout.size, ErrCorrupt)
	}
	if e.checks != nil {
		return e.checks, nil
	}
	side, err := s.readSidecar(e.digest)
	if err == nil && side.Size == info.Size() && s.acceptsPieceSize(side.layout()) {
		s.setLayout(e, side)
		e.checks = newPieceChecks(side)
		e.checks.states = s.readStates(e, side.layout())
		return e.checks, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		log.Warnw("piece hashes of a blob are unusable, computing them again", "blob", e.digest, "err", err)
	}
	side, states, err := s.computeSidecar(context.Background(), e, f)
	if err != nil {
		return nil, err
	}
	if err := s.writeSidecar(e.digest, side, false); err != nil {
		log.Warnw("writing sidecar failed", "blob", e.digest, "err", err)
	}
	s.setLayout(e, side)
	e.checks = newPieceChecks(side)
	e.checks.states = states
	s.writeStates(e, side.layout(), states)
	return e.checks, nil
}

// forgetChecks frees the piece hashes of a blob that nobody has used for keepHashesFor, or since
// Open. Else those of all blobs would end up in memory.
func (s *Store) forgetChecks(e *entry) {
	if !e.load.TryLock() {
		return // in use
	}
	defer e.load.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.idle() && (e.used.Before(s.openedAt) || s.now().Sub(e.used) >= keepHashesFor) {
		e.checks = nil
	}
}

// setLayout takes over what a sidecar says. The entry may know it from an older index file.
func (s *Store) setLayout(e *entry, side Outline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.inIndex = e.inIndex && e.layout == side.layout() && e.mediaType == side.MediaType
	e.layout, e.mediaType = side.layout(), side.MediaType
}

// acceptsPieceSize reports whether a layout has the piece size that Config.PieceSize asks for. A
// sidecar with another one is computed again.
func (s *Store) acceptsPieceSize(l pieceLayout) bool { return l.pieceSize == s.cfg.PieceSize(l.size) }
