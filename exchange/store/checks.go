package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// pieceChecks holds the piece hashes of a complete blob.
type pieceChecks struct {
	layout pieceLayout
	hashes []Hash
	states []State // at the start of each piece; nil if they are not known
}

func newPieceChecks(o Outline) *pieceChecks {
	return &pieceChecks{layout: o.layout(), hashes: o.Hashes}
}

// hashPiece compares piece i with its hash, and returns the checksums of the bytes that it has hashed.
// It returns ErrCorrupt if the piece is wrong or cannot be read.
func (c *pieceChecks) hashPiece(file io.ReaderAt, i int) (checksums, error) {
	return record{piece: i, hash: c.hashes[i]}.verify(file, c.layout)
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
	s.mu.Lock()
	s.writePublicMark(e)
	s.mu.Unlock()
	s.setLayout(e, side)
	e.checks = newPieceChecks(side)
	e.checks.states = states
	s.writeStates(e, side.layout(), states)
	return e.checks, nil
}

// forgetChecks frees the piece hashes and checksums of a blob that has not been used for
// keepHashesFor, or not since Open. Otherwise the hashes of all blobs would end up in memory.
func (s *Store) forgetChecks(e *entry) {
	if !e.load.TryLock() {
		return // in use
	}
	defer e.load.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.idle() && (e.used.Before(s.openedAt) || s.now().Sub(e.used) >= keepHashesFor) {
		e.checks = nil
		s.sums.forget(e)
	}
}

// setLayout copies the layout and media type from a sidecar into the entry, which may have older
// values from the index file.
func (s *Store) setLayout(e *entry, side Outline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.inIndex = e.inIndex && e.layout == side.layout() && e.mediaType == side.MediaType
	e.layout, e.mediaType = side.layout(), side.MediaType
}

// acceptsPieceSize reports whether a layout has the piece size that Config.PieceSize asks for. A
// sidecar with another one is computed again.
func (s *Store) acceptsPieceSize(l pieceLayout) bool { return l.pieceSize == s.cfg.PieceSize(l.size) }
