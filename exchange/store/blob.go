package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"
)

// The mtime of a sidecar and the useLog record when a blob was last used, so that a restart does
// not change the order of eviction. A use updates them only if they are more than stampUseEvery
// behind.
const stampUseEvery = time.Minute

// Blob is an open complete blob. The store does not evict or delete it until Close.
type Blob struct {
	s         *Store
	e         *entry
	f         *os.File
	checks    *pieceChecks
	mediaType string
	closed    atomic.Bool
}

// Get opens a complete blob. That counts as a use and so delays the eviction of the blob. Get
// returns ErrNotFound if the store has nothing or only a part of it.
func (s *Store) Get(d digest.Digest) (b *Blob, err error) {
	defer describe("get", d, &err)
	return s.get(context.Background(), d, true)
}

// get does what Get does, but if use is false, that does not count as a use.
func (s *Store) get(ctx context.Context, d digest.Digest, use bool) (*Blob, error) {
	if err := s.startOp(); err != nil {
		return nil, err
	}
	defer s.ops.Done()
	s.claim(d)
	s.mu.Lock()
	e := s.entries[d]
	if e == nil || e.state != stateComplete {
		s.mu.Unlock()
		return nil, ErrNotFound
	}
	e.refs++
	s.mu.Unlock()
	b, err := s.openBlob(e)
	if err != nil {
		s.unref(e)
		return nil, err
	}
	if err := b.checkUnconfirmed(ctx); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	if use {
		s.Use(d)
	}
	return b, nil
}

// Use delays the eviction of a complete blob as Get does, without opening the blob.
func (s *Store) Use(d digest.Digest) {
	if err := s.startOp(); err != nil {
		return
	}
	defer s.ops.Done()
	s.mu.Lock()
	e := s.entries[d]
	if e == nil || e.state != stateComplete {
		s.mu.Unlock()
		return
	}
	now := s.now()
	e.used = now
	e.inIndex = false
	stamp := now.Sub(e.stamped) > stampUseEvery
	if stamp {
		e.stamped = now
	}
	s.mu.Unlock()
	if stamp {
		// On failure the order of eviction is a little off after a restart.
		_ = os.Chtimes(s.paths.meta(d), time.Time{}, now)
		s.uses.add(d, now)
	}
}

// unref ends one use of an entry: it subtracts 1 from e.refs.
func (s *Store) unref(e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.refs--
}

// openBlob opens the file of an entry. The caller has already added 1 to e.refs for it.
func (s *Store) openBlob(e *entry) (*Blob, error) {
	f, err := s.openData(e)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			s.dropDamaged(e, err)
			return nil, ErrNotFound
		}
		return nil, err
	}
	checks, err := s.loadChecks(e, f)
	if err != nil {
		_ = f.Close()
		if errors.Is(err, ErrCorrupt) {
			s.dropDamaged(e, err)
			return nil, fmt.Errorf("%w: %w", ErrNotFound, err)
		}
		return nil, err
	}
	s.mu.Lock()
	mediaType := e.mediaType
	s.mu.Unlock()
	return &Blob{s: s, e: e, f: f, checks: checks, mediaType: mediaType}, nil
}

// openData opens the file of a complete blob, wherever that is.
func (s *Store) openData(e *entry) (*os.File, error) {
	e.load.Lock()
	defer e.load.Unlock()
	s.mu.Lock()
	external, borrowed := e.external, s.borrowed[e]
	s.mu.Unlock()
	switch {
	case !external:
		return openFile(s.paths.blob(e.digest), os.O_RDONLY)
	case borrowed != nil:
		return os.Open(descriptorPath(borrowed))
	}
	return os.Open(s.external.path(e.digest))
}

// Digest returns the blob's name.
func (b *Blob) Digest() digest.Digest { return b.e.digest }

// Size returns the blob's length in bytes.
func (b *Blob) Size() int64 { return b.checks.layout.size }

// PieceSize returns the length in bytes of all pieces but the last.
func (b *Blob) PieceSize() int64 { return b.checks.layout.pieceSize }

// Pieces returns the number of pieces.
func (b *Blob) Pieces() int { return len(b.checks.hashes) }

// Hash returns the SHA-256 of piece i, or zero if i is out of range.
func (b *Blob) Hash(i int) Hash {
	if i < 0 || i >= len(b.checks.hashes) {
		return Hash{}
	}
	return b.checks.hashes[i]
}

// State returns the State at the start of piece i, if that is known.
func (b *Blob) State(i int) State {
	if i < 0 || i >= len(b.checks.states) {
		return State{}
	}
	return b.checks.states[i]
}

// MediaType returns the media type given to Put, or "".
func (b *Blob) MediaType() string { return b.mediaType }

// Outline implements Object.
func (b *Blob) Outline() (Outline, error) {
	return Outline{
		Size: b.Size(), PieceSize: b.PieceSize(), MediaType: b.mediaType, Hashes: slices.Clone(b.checks.hashes),
	}, nil
}

// Check reads the n bytes at off, or as many as the blob has, and returns the error of ReadAt.
func (b *Blob) Check(off, n int64) error {
	if off < 0 || n < 0 || off > b.Size() {
		return fmt.Errorf("store: check %s: %d bytes at %d: %w", b.e.digest, n, off, ErrInvalid)
	}
	return copyRange(io.Discard, b, off, min(n, b.Size()-off))
}

// ReadAt implements io.ReaderAt. It returns only bytes that match their checksums. On ErrCorrupt the
// blob leaves the store; its good pieces stay for the next Begin.
func (b *Blob) ReadAt(p []byte, off int64) (int, error) {
	n, err := readChecked(b.f, b.checks.layout, b.checksumsOf, p, off)
	switch {
	case errors.Is(err, os.ErrClosed):
		err = ErrClosed
	case errors.Is(err, ErrCorrupt):
		b.s.retireDamaged(b.e, b.checks, err)
	case b.e.retired.Load(): // a new pull may have written a peer's bytes here, and a peer can forge a CRC
		n, err = 0, ErrCorrupt
	}
	if err != io.EOF {
		describe("read", b.e.digest, &err)
	}
	return n, err
}

// checksumsOf returns the checksums of piece i. If they are not in memory, it hashes the piece.
func (b *Blob) checksumsOf(file io.ReaderAt, i int) (checksums, error) {
	if sums, ok := b.s.sums.get(b.e, i); ok {
		return sums, nil
	}
	sums, err := b.checks.hashPiece(file, i)
	if err == nil {
		b.s.sums.add(b.e, i, sums)
	}
	return sums, err
}

// Close closes the Blob. Once all Blobs of the same digest are closed, the store may evict or
// delete it. A second Close does nothing.
func (b *Blob) Close() error {
	if b.closed.Swap(true) {
		return nil
	}
	b.s.unref(b.e)
	return b.f.Close()
}

// reopen opens a file once more, given an open one (like) and the names that it may have by now.
// It opens the first name that still leads to the same file, and returns ErrNotFound if none does.
func reopen(like interface{ Stat() (fs.FileInfo, error) }, names ...string) (*os.File, error) {
	want, err := like.Stat()
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		f, err := openFile(name, os.O_RDONLY)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if got, err := f.Stat(); err == nil && os.SameFile(want, got) {
			return f, nil
		}
		_ = f.Close()
	}
	return nil, ErrNotFound
}

// Data reads a complete blob of at most limit bytes. Unlike Get it does not count as a use. It
// returns ErrNotFound if the store has nothing or only a part of the blob, ErrInvalid if the blob
// is larger than limit or is a File, and ErrCorrupt if it is damaged.
func (s *Store) Data(d digest.Digest, limit int64) (data []byte, err error) {
	defer describe("read", d, &err)
	b, err := s.get(context.Background(), d, false)
	if err != nil {
		return nil, err
	}
	defer b.Close()
	if b.Size() > limit || IsFile(d) {
		return nil, fmt.Errorf("%d bytes: %w", b.Size(), ErrInvalid)
	}
	data = make([]byte, b.Size())
	_, err = io.ReadFull(io.NewSectionReader(b, 0, b.Size()), data)
	return data, err
}
