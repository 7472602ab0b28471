package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// pieceChecks holds the piece hashes of a complete blob and remembers which pieces this process
// has verified.
type pieceChecks struct {
	layout pieceLayout
	hashes []Hash
	states []State // at the start of each piece; nil if they are not known

	corrupt atomic.Bool // the blob is damaged and its file may be rewritten: every check fails

	mu       sync.Mutex
	verified []bool
	mtime    time.Time // of the data file when verified was created or last cleared
	oldest   time.Time // when the oldest check was made
}

// newPieceChecks returns the pieceChecks of a data file. verified says whether this process has
// just written or hashed the whole file, so that all its pieces count as verified.
func newPieceChecks(o Outline, info fs.FileInfo, now time.Time, verified bool) *pieceChecks {
	c := &pieceChecks{
		layout: o.layout(), hashes: o.Hashes, verified: make([]bool, len(o.Hashes)),
		mtime: info.ModTime(), oldest: now,
	}
	for i := range c.verified {
		c.verified[i] = verified
	}
	return c
}

// expire marks all pieces as not verified if the oldest check was made longer than recheckAfter
// ago, or if the file has changed since.
func (c *pieceChecks) expire(info fs.FileInfo, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mtime.Equal(info.ModTime()) && now.Sub(c.oldest) < recheckAfter {
		return
	}
	clear(c.verified)
	c.mtime, c.oldest = info.ModTime(), now
}

func (c *pieceChecks) isVerified(i int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.verified[i]
}

// verify hashes the pieces that overlap the n bytes at off, except those that are verified
// already. It returns ErrCorrupt for a wrong hash, and the error of r if a piece cannot be read.
func (c *pieceChecks) verify(r io.ReaderAt, off, n int64) error {
	if c.corrupt.Load() {
		return ErrCorrupt
	}
	first, end := c.layout.cover(off, n)
	for i := first; i < end; i++ {
		if c.isVerified(i) {
			continue
		}
		if err := c.hashPiece(r, i); err != nil {
			return err
		}
	}
	return nil
}

// hashPiece hashes piece i and notes whether it is right. The errors are those of verify.
func (c *pieceChecks) hashPiece(r io.ReaderAt, i int) error {
	off, n := c.layout.span(i)
	sum, err := hashRange(r, off, n)
	if err == nil && sum != c.hashes[i] {
		err = ErrCorrupt
	}
	c.mu.Lock()
	c.verified[i] = err == nil
	c.mu.Unlock()
	if err != nil {
		return fmt.Errorf("piece %d: %w", i, err)
	}
	return nil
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
		e.checks.expire(info, s.now())
		return e.checks, nil
	}
	side, err := s.readSidecar(e.digest)
	if err == nil && side.Size == info.Size() && s.acceptsPieceSize(side.layout()) {
		s.setLayout(e, side)
		e.checks = newPieceChecks(side, info, s.now(), false)
		e.checks.states = s.readStates(e, side.layout())
		return e.checks, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		log.Warnw("piece hashes of a blob are unusable, computing them again", "blob", e.digest, "err", err)
	}
	side, states, err := s.computeSidecar(e, f)
	if err != nil {
		return nil, err
	}
	if err := s.writeSidecar(e.digest, side, false); err != nil {
		log.Warnw("writing sidecar failed", "blob", e.digest, "err", err)
	}
	s.setLayout(e, side)
	e.checks = newPieceChecks(side, info, s.now(), true)
	e.checks.states = states
	s.writeStates(e, side.layout(), states)
	return e.checks, nil
}

// forgetChecks frees the piece hashes of a blob that nobody has used for recheckAfter, or since
// Open. Else those of all blobs would end up in memory.
func (s *Store) forgetChecks(e *entry) {
	if !e.load.TryLock() {
		return // in use
	}
	defer e.load.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.idle() && (e.used.Before(s.openedAt) || s.now().Sub(e.used) >= recheckAfter) {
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
