package store

import (
	"errors"
	"io"
	"os"

	"github.com/opencontainers/go-digest"
)

// Spool is a file for a blob whose size nobody knows before its last byte, or that comes while a
// Partial of it may be open. It takes room on the disk as it grows, and leaves Config.MinFree free.
// Its bytes do not count for Config.Capacity until Keep or Commit. One goroutine uses it.
type Spool struct {
	s       *Store
	name    string // in trash/, so that Open removes it after a crash
	data    file
	written checksums
	claimed int64 // its share of Store.spoolClaims
	kept    bool  // the file belongs to a blob now
}

// NewSpool creates an empty spool.
func (s *Store) NewSpool() (p *Spool, err error) {
	defer describe("create", "spool", &err)
	if err := s.startOp(); err != nil {
		return nil, err
	}
	defer s.ops.Done()
	if err := s.restoreDirs(digest.FromBytes(nil)); err != nil {
		return nil, noSpace(err)
	}
	s.mu.Lock()
	name := s.nextTrash()
	s.mu.Unlock()
	data, err := s.disk.Open(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return nil, noSpace(err)
	}
	return &Spool{s: s, name: name, data: data}, nil
}

// NewSpoolForClient is NewSpool for a blob of a known size that a client of this host writes to the disk
// too. It returns ErrNoSpace unless the blobs of all such spools fit together, as in FitsForClient.
func (s *Store) NewSpoolForClient(size int64) (p *Spool, err error) {
	err = s.FitsForClient(s.spoolClaims.Add(size))
	if err == nil {
		p, err = s.NewSpool()
	}
	if err != nil {
		s.spoolClaims.Add(-size)
		return nil, err
	}
	p.claimed = size
	return p, nil
}

// Write appends b. It evicts blobs to make room, and returns ErrNoSpace if that is not enough.
func (p *Spool) Write(b []byte) (wrote int, err error) {
	defer describe("write", "spool", &err)
	s, n := p.s, int64(len(b))
	if err := s.startOp(); err != nil {
		return 0, err
	}
	defer s.ops.Done()
	if err := s.makeRoom(demand{cache: -1, disk: n}); err != nil {
		return 0, err
	}
	wrote, err = p.data.WriteAt(b, p.written.n)
	_, _ = p.written.Write(b[:wrote])
	return wrote, noSpace(err)
}

// Size returns how many bytes were written.
func (p *Spool) Size() int64 { return p.written.n }

// ReadAt implements io.ReaderAt. It returns ErrCorrupt if the file has other bytes than were written.
func (p *Spool) ReadAt(b []byte, off int64) (int, error) {
	if off < 0 {
		return 0, ErrInvalid
	}
	n := int(max(0, min(int64(len(b)), p.written.n-off)))
	if err := asCorrupt(p.written.read(p.data, 0, b[:n], off)); err != nil {
		return 0, err
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// Keep makes the spool the data file of blob d, which then needs no room for a second copy. The next
// Begin with the same sizes opens it. As for any other blob, the pieces are missing until FinishPiece
// has got them with their hashes. The spool stays readable until Close.
//
// After an error the spool is as before. The errors are those of Begin.
func (p *Spool) Keep(d digest.Digest, pieceSize int64) (err error) {
	defer describe("keep spool as", d, &err)
	l, err := p.s.startWrite(d, p.written.n, pieceSize)
	if err != nil {
		return err
	}
	defer p.s.ops.Done()
	e := &entry{digest: d, layout: l}
	if err := p.s.create(e, func() demand { return demand{cache: l.size} }, func() error { return p.moveTo(e) }); err != nil {
		return err
	}
	p.s.partialClosed(e, journaled{}, l.size)
	return nil
}

// Commit stores the spool's bytes as the complete blob d, which a client of this host has got too. It
// treats an open Partial of d as Put does. Wrong bytes would make it discard that Partial, so the
// caller verifies them first. Commit returns nil if the store has the blob already.
func (p *Spool) Commit(d digest.Digest) (err error) {
	defer describe("commit spool as", d, &err)
	s, size := p.s, p.written.n
	l, err := s.startWrite(d, size, s.cfg.PieceSize(size))
	if err != nil {
		return err
	}
	defer s.ops.Done()
	defer s.beginning.lock(d)()
	s.completeOpenPartial(d, p, size)
	switch err := p.Keep(d, l.pieceSize); {
	case errors.Is(err, ErrComplete):
		return nil
	case err != nil:
		return err
	}
	partial, err := s.openPartial(d, l, false, true)
	if err != nil {
		return err
	}
	return errors.Join(partial.complete(p, size), partial.Discard()) // after a commit, Discard only closes
}

// moveTo moves the file to where the partial e has its data, and creates the journal.
func (p *Spool) moveTo(e *entry) (err error) {
	disk, paths := p.s.disk, p.s.paths
	f, err := disk.Open(paths.journal(e.digest), os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	_, err = newJournal(f, e)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := disk.Rename(p.name, paths.partial(e.digest)); err != nil {
		return err
	}
	p.kept = true
	return nil
}

// Close closes the spool and, unless Keep has given it to a blob, deletes it.
func (p *Spool) Close() error {
	p.s.spoolClaims.Add(-p.claimed)
	p.claimed = 0
	if !p.kept {
		p.s.remove(p.name)
	}
	return p.data.Close()
}
