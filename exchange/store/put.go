package store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/opencontainers/go-digest"
)

// Put stores a small blob from memory, such as a manifest, with its media type of at most
// MaxMediaType bytes ("" if unknown). If the store has the blob already, Put only updates the
// media type, unless that is empty. ErrDigestMismatch if data does not match d.
//
// If a Partial of the blob is open, Put writes its missing pieces and commits it. A Partial with
// another size or with wrong pieces is discarded. Put waits for the disk only for that commit, and
// for some updates (mayPostponeMediaType).
func (s *Store) Put(d digest.Digest, mediaType string, data []byte) (err error) {
	defer describe("put", d, &err)
	if len(mediaType) > MaxMediaType {
		return fmt.Errorf("media type of %d bytes: %w", len(mediaType), ErrInvalid)
	}
	l, err := s.startWrite(d, int64(len(data)), s.cfg.PieceSize(int64(len(data))))
	if err != nil {
		return err
	}
	defer s.ops.Done()
	if content, _ := Content(d); content.Algorithm().FromBytes(data) != content {
		return ErrDigestMismatch
	}
	defer s.beginning.lock(d)()
	s.completeOpenPartial(d, bytes.NewReader(data), l.size)
	e := &entry{digest: d, layout: l, mediaType: mediaType}
	err = s.create(e, func() demand { return newBlob(l.size) }, func() error { return s.putFiles(e, data) })
	if errors.Is(err, ErrComplete) {
		s.Want(d)
		return s.setMediaType(d, mediaType)
	}
	return err
}

// completeOpenPartial commits the Partial that is writing d, if there is one, with the bytes of the
// whole blob. If that fails, it discards the Partial. The caller holds the blob's lock in s.beginning.
func (s *Store) completeOpenPartial(d digest.Digest, whole io.ReaderAt, size int64) {
	p := s.openPartialOf(d)
	if p == nil {
		return
	}
	if err := p.complete(whole, size); err != nil {
		log.Debugw("replacing a partial blob", "blob", d, "err", err)
		_ = p.Discard() // the files are gone even after an error
	}
}

// openPartialOf returns the Partial that is writing d, or nil.
func (s *Store) openPartialOf(d digest.Digest) *Partial {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.entries[d]; e != nil && e.state == stateOpen {
		return e.partial
	}
	return nil
}

// complete writes the missing pieces from the whole blob, and commits the partial.
// The partial's owner may go on: its FinishPiece and Commit succeed, as they do when repeated.
func (p *Partial) complete(whole io.ReaderAt, size int64) error {
	if p.layout.size != size {
		return ErrConflict
	}
	buf := make([]byte, min(size, p.layout.pieceSize))
	for i := range p.pieces {
		off, n := p.layout.span(i)
		piece := buf[:n]
		if _, err := io.ReadFull(io.NewSectionReader(whole, off, n), piece); err != nil {
			return err
		}
		if err := p.FinishPiece(i, 0, piece, sha256.Sum256(piece), Step{}, nil); err != nil {
			return err
		}
	}
	b, err := p.Commit(context.Background())
	if err != nil {
		return err
	}
	return b.Close()
}

// putFiles writes the data and sidecar of a new entry and marks it complete.
func (s *Store) putFiles(e *entry, data []byte) error {
	d := e.digest
	side := newOutline(e.layout, e.mediaType)
	for i := range side.Hashes {
		off, n := e.layout.span(i)
		side.Hashes[i] = sha256.Sum256(data[off : off+n])
	}
	if err := s.writeFile(s.paths.partial(d), data, false); err != nil {
		return err
	}
	if err := s.writeSidecar(d, side, false); err != nil {
		return err
	}
	if err := s.disk.Rename(s.paths.partial(d), s.paths.blob(d)); err != nil {
		s.remove(s.paths.meta(d))
		s.remove(s.paths.blob(d))
		return err
	}
	s.markComplete(e, newPieceChecks(side), 0)
	return nil
}

// setMediaType records the media type of a complete blob. It changes nothing if mediaType is
// empty.
func (s *Store) setMediaType(d digest.Digest, mediaType string) error {
	b, err := s.Get(d)
	if err != nil {
		return err
	}
	defer b.Close()
	if mediaType == "" || mediaType == b.mediaType {
		return nil
	}
	b.e.load.Lock()
	defer b.e.load.Unlock()
	side, _ := b.Outline()
	side.MediaType = mediaType
	postponed := b.mayPostponeMediaType()
	if err := s.writeSidecar(d, side, !postponed); err != nil {
		return noSpace(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	b.e.mediaType = mediaType
	b.e.inIndex = false
	if s.entries[d] != b.e { // found damaged meanwhile
		return nil
	}
	if postponed {
		s.unsynced.add(b.e, 0)
	}
	s.markSidecar(b.e) // the new file lacks the marks of the old one
	return nil
}

// mayPostponeMediaType reports whether the sync of a new sidecar can be left to Run. That is so for
// the first media type of a public blob: a power loss leaves the blob without a media type, as it
// was before, and a lost sidecar is computed again from the store's own copy.
func (b *Blob) mayPostponeMediaType() bool {
	s, e := b.s, b.e
	if IsFile(e.digest) || s.syncFailed.Load() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	isPublicCopy := e.public && !e.external
	return isPublicCopy && e.mediaType == "" && !s.isPinned(e.digest)
}
