package store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/meshd-project/meshd/exchange/store/sha256x2"
	"github.com/opencontainers/go-digest"
)

// Outline describes a complete blob, apart from its bytes. The store keeps it in a file next to the
// blob, the sidecar: a header with the media type, and
//
//	hash [32] of each piece | SHA-256 [32] of all before
type Outline struct {
	Size      int64 // bytes
	PieceSize int64 // bytes
	MediaType string
	Hashes    []Hash // SHA-256 of each piece
}

const sidecarMagic = "meshd-b1"

// MaxOutline is the largest size in bytes of an Outline in its binary form.
const MaxOutline int64 = headerFixed + MaxMediaType + 4 + (MaxPieces+1)*sha256.Size

// newOutline returns the outline of a blob whose hashes are still to be set.
func newOutline(l pieceLayout, mediaType string) Outline {
	return Outline{Size: l.size, PieceSize: l.pieceSize, MediaType: mediaType, Hashes: make([]Hash, l.pieces())}
}

func (o Outline) layout() pieceLayout { return pieceLayout{o.Size, o.PieceSize} }

// MarshalBinary returns the outline in binary form. It returns ErrInvalid if the number of hashes
// does not fit the sizes, or another field is invalid.
func (o Outline) MarshalBinary() ([]byte, error) {
	l, err := newLayout(o.Size, o.PieceSize)
	if err != nil {
		return nil, err
	}
	if len(o.Hashes) != l.pieces() || len(o.MediaType) > MaxMediaType {
		return nil, fmt.Errorf("blob metadata has %d hashes for %d pieces: %w", len(o.Hashes), l.pieces(), ErrInvalid)
	}
	b := make([]byte, 0, headerFixed+len(o.MediaType)+4+(len(o.Hashes)+1)*sha256.Size)
	b = header{l, o.MediaType}.append(b, sidecarMagic)
	for i := range o.Hashes {
		b = append(b, o.Hashes[i][:]...)
	}
	sum := sha256.Sum256(b)
	return append(b, sum[:]...), nil
}

// UnmarshalBinary reads what MarshalBinary returned. It refuses anything else with ErrInvalid.
func (o *Outline) UnmarshalBinary(b []byte) error {
	h, n, err := readHeader(bytes.NewReader(b), MaxMediaType, sidecarMagic)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	body := n + h.layout.pieces()*sha256.Size
	if len(b) != body+sha256.Size || sha256.Sum256(b[:body]) != Hash(b[body:]) {
		return fmt.Errorf("blob metadata has a wrong checksum: %w", ErrInvalid)
	}
	*o = newOutline(h.layout, h.text)
	for i := range o.Hashes {
		o.Hashes[i] = Hash(b[n+i*sha256.Size:])
	}
	return nil
}

// readSidecar reads the sidecar of a complete blob.
func (s *Store) readSidecar(d digest.Digest) (side Outline, err error) {
	f, err := os.Open(s.paths.meta(d))
	if err != nil {
		return side, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, MaxOutline)) // a damaged sidecar may have any size
	if err != nil {
		return side, err
	}
	return side, side.UnmarshalBinary(b)
}

// readSidecarHeader reads only the header of a blob's sidecar: its layout and media type.
func (s *Store) readSidecarHeader(d digest.Digest) (header, error) {
	f, err := os.Open(s.paths.meta(d))
	if err != nil {
		return header{}, err
	}
	defer f.Close()
	h, _, err := readHeader(f, MaxMediaType, sidecarMagic)
	return h, err
}

// writeSidecar replaces the sidecar of a blob in one step. Without sync, a power loss may destroy
// the new sidecar; the store then computes it again from the blob.
func (s *Store) writeSidecar(d digest.Digest, side Outline, sync bool) error {
	b, err := side.MarshalBinary()
	if err != nil {
		return err
	}
	return s.replaceFile(s.paths.meta(d), b, sync)
}

// createSidecar writes the sidecar of a blob that is not in blobs/ yet. It needs no temporary file:
// nobody reads the sidecar meanwhile, and what a crash leaves of it fails its checksum.
func (s *Store) createSidecar(d digest.Digest, side Outline) error {
	b, err := side.MarshalBinary()
	if err != nil {
		return err
	}
	return s.writeFile(s.paths.meta(d), b, false)
}

// wantedMark is a bit in the mode of a sidecar. It is set for all blobs except those of
// classCopied.
const wantedMark os.FileMode = 0o200

// markSidecar records in the mode of a blob's sidecar, if there is one, whether the blob is unsynced,
// a copy, or public. Store.mu must be held.
func (s *Store) markSidecar(e *entry) {
	mode := os.FileMode(0o400)
	if e.class != classCopied {
		mode |= wantedMark
	}
	if _, unsynced := s.unsynced.entries[e]; unsynced {
		mode |= unsyncedMark
	}
	if e.public {
		mode |= publicMark
	}
	_ = os.Chmod(s.paths.meta(e.digest), mode)
}

// replaceFile replaces the content of a file in one step.
func (s *Store) replaceFile(name string, data []byte, sync bool) error {
	if err := s.writeFile(name+tempExt, data, sync); err != nil {
		return err
	}
	return s.disk.Rename(name+tempExt, name)
}

// writeFile creates or overwrites a file, and removes it on failure.
func (s *Store) writeFile(name string, data []byte, sync bool) error {
	f, err := s.disk.Open(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(data, 0); err == nil && sync {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		s.remove(name)
	}
	return err
}

// computeSidecar makes the sidecar of a complete blob that has no readable one, by hashing its
// file. It also returns the State at the start of each piece, or ErrCorrupt if the blob does not
// match its digest.
func (s *Store) computeSidecar(ctx context.Context, e *entry, f *os.File) (side Outline, states []State, err error) {
	s.mu.Lock()
	mediaType := e.mediaType
	s.mu.Unlock()
	l, err := newLayout(e.layout.size, s.cfg.PieceSize(e.layout.size))
	if err != nil {
		return side, nil, err
	}
	side = newOutline(l, mediaType)
	whole := e.content().Algorithm().Hash()
	for i := range side.Hashes {
		if ctx.Err() != nil {
			return side, nil, context.Cause(ctx)
		}
		states = append(states, sha256x2.StateOf(whole))
		piece := sha256.New()
		off, n := l.span(i)
		if err := copyRange(io.MultiWriter(whole, piece), f, off, n); err != nil {
			return side, nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		piece.Sum(side.Hashes[i][:0])
	}
	if digest.NewDigest(e.content().Algorithm(), whole) != e.content() {
		return side, nil, fmt.Errorf("%w: %w", ErrCorrupt, ErrDigestMismatch)
	}
	return side, states, nil
}
