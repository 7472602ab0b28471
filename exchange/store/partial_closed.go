package store

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"
)

// A closed partial is an entry of the cache like any other. It takes the room of its pieces, serves
// them (GetPiece), and is evicted by its last use. It has no open file. In memory it keeps only the
// offset of each piece's record in its journal.

// journaled lists the pieces of a closed partial. It does not change once an entry has it.
type journaled struct {
	at         map[int]int64 // by piece: the offset of its record in the journal
	bytes      int64         // of all pieces
	fromRanges bool          // see Partial.FromRanges
}

// add adds the piece of a record, or replaces its earlier record.
func (j *journaled) add(r record, l pieceLayout) {
	if j.at == nil {
		j.at = make(map[int]int64)
	}
	if _, known := j.at[r.piece]; !known {
		_, n := l.span(r.piece)
		j.bytes += n
	}
	j.at[r.piece], j.fromRanges = r.at, j.fromRanges || r.fromRange
}

// has reports whether r is the record that counts for its piece.
func (j journaled) has(r record) bool {
	at, ok := j.at[r.piece]
	return ok && at == r.at
}

// trim frees the disk blocks of the pieces that j does not list, and returns the room that the data
// file takes then.
func (j journaled) trim(data file, l pieceLayout) (room int64) {
	var end int64 // of the last piece that stays
	var err error
	free := func(to int64) {
		if to > end && err == nil {
			err = data.Deallocate(end, to-end)
		}
	}
	for _, i := range slices.Sorted(maps.Keys(j.at)) {
		off, n := l.span(i)
		free(off)
		end = off + n
	}
	if free(l.size); err == nil {
		return j.bytes
	}
	info, err := data.Stat() // not every file system has holes
	if err != nil {
		return l.size
	}
	return max(j.bytes, min(bytesOnDisk(info), l.size))
}

// partialClosed updates the entry of a partial that was closed before Commit: which pieces it
// keeps, and how much room it takes. If room is 0, partialClosed removes the entry and its files.
func (s *Store) partialClosed(e *entry, kept journaled, room int64) {
	if room == 0 {
		s.discardEntry(e)
		return
	}
	now := s.now()
	s.stampPartial(e, now)
	s.mu.Lock()
	defer s.mu.Unlock()
	e.partial, e.state, e.journaled, e.used, e.stamped = nil, stateResumable, kept, now, now
	s.setRoom(e, room)
	s.setUnallocated(e, 0)
	s.writePublicMark(e)
}

// stampPartial records the last use of a partial for the next Open. On failure the order of eviction
// is a little off after a restart.
func (s *Store) stampPartial(e *entry, used time.Time) {
	_ = os.Chtimes(s.paths.journal(e.digest), time.Time{}, used)
}

// ListPieces returns the numbers of the pieces that a closed partial has, in any order. It returns
// none for any other blob. The pieces may not have been checked since Open. ListPieces does not
// count as a use.
func (s *Store) ListPieces(d digest.Digest) (Info, []int) {
	s.mu.Lock()
	e := s.entries[d]
	if e == nil || e.state != stateResumable {
		s.mu.Unlock()
		return Info{}, nil
	}
	info, kept := s.info(e), e.journaled
	s.mu.Unlock()
	return info, slices.Collect(maps.Keys(kept.at))
}

// StoredPiece is an open piece of a partial blob. It stays readable if the blob is evicted. One
// goroutine may use it.
type StoredPiece struct {
	Hash      Hash
	Proof     []byte // as in Partial.Proof
	BlobSize  int64
	PieceSize int64

	s       *Store
	e       *entry
	f       *os.File
	record  record
	written checksums // set by Check
}

// GetPiece opens piece i of a partial blob, whether that is closed or not. That counts as a use of
// the blob. ErrNotFound if the store lacks the piece, or has the whole blob.
func (s *Store) GetPiece(d digest.Digest, i int) (p *StoredPiece, err error) {
	defer describe("get a piece of", d, &err)
	if err := s.startOp(); err != nil {
		return nil, err
	}
	defer s.ops.Done()
	e, r, err := s.findRecord(d, i)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(s.paths.partial(d))
	if errors.Is(err, fs.ErrNotExist) {
		s.recheckPartial(e)
		return nil, ErrNotFound
	} else if err != nil {
		return nil, err
	}
	s.usePartial(e)
	p = &StoredPiece{Hash: r.hash, BlobSize: e.layout.size, PieceSize: e.layout.pieceSize, s: s, e: e, f: f, record: r}
	if len(r.proof) > 0 {
		p.Proof = r.proof
	}
	return p, nil
}

// findRecord returns the record of piece i of a partial blob.
func (s *Store) findRecord(d digest.Digest, i int) (*entry, record, error) {
	s.mu.Lock()
	e := s.entries[d]
	if e == nil || e.state == stateComplete {
		s.mu.Unlock()
		return nil, record{}, ErrNotFound
	}
	open := e.partial
	at, listed := e.journaled.at[i]
	s.mu.Unlock()
	if open != nil {
		open.mu.Lock()
		defer open.mu.Unlock()
		if !open.has(i) {
			return nil, record{}, ErrNotFound
		}
		return e, open.pieces[i].record(i), nil
	}
	if !listed {
		return nil, record{}, ErrNotFound
	}
	r, err := s.readRecordAt(e, i, at)
	if errors.Is(err, ErrNotFound) {
		s.recheckPartial(e)
	}
	return e, r, err
}

// readRecordAt reads the record of piece i from an entry's journal. ErrNotFound if it is not there.
func (s *Store) readRecordAt(e *entry, i int, at int64) (record, error) {
	f, err := os.Open(s.paths.journal(e.digest))
	if errors.Is(err, fs.ErrNotExist) {
		return record{}, ErrNotFound
	} else if err != nil {
		return record{}, err
	}
	defer f.Close()
	r, ok, _ := readRecord(io.NewSectionReader(f, at, recordFixed+MaxProof), e.layout)
	if r.at = at; !ok || r.piece != i {
		return record{}, ErrNotFound
	}
	return r, nil
}

// usePartial delays the eviction of a partial.
func (s *Store) usePartial(e *entry) {
	now := s.now()
	s.mu.Lock()
	stamp := now.Sub(e.stamped) > stampUseEvery
	if e.used = now; stamp {
		e.stamped = now
	}
	s.mu.Unlock()
	if stamp {
		s.stampPartial(e, now)
	}
}

// Check hashes the piece, unless it has done so before. If it returns ErrCorrupt, a closed partial
// has dropped all its damaged pieces.
func (p *StoredPiece) Check() (err error) {
	defer describe("check a piece of", p.e.digest, &err)
	if p.written.n > 0 {
		return nil
	}
	if p.written, err = p.record.verify(p.f, p.e.layout); errors.Is(err, ErrCorrupt) {
		p.s.recheckPartial(p.e)
	}
	return err
}

// ReadAt reads bytes of the piece; off is an offset in the blob. It returns only bytes that match
// the piece's hash, or else ErrCorrupt.
func (p *StoredPiece) ReadAt(b []byte, off int64) (int, error) {
	start, n := p.e.layout.span(p.record.piece)
	if off < start || off+int64(len(b)) > start+n {
		return 0, ErrInvalid
	}
	if err := p.Check(); err != nil {
		return 0, err
	}
	if err := p.written.read(p.f, start, b, off-start); err != nil {
		return 0, asCorrupt(err)
	}
	return len(b), nil
}

// Close closes the piece's descriptor.
func (p *StoredPiece) Close() error { return p.f.Close() }

// recheckPartial is called when one piece of a closed partial has failed its check. It hashes all
// pieces and drops those that fail, because a power loss seldom damages only one.
func (s *Store) recheckPartial(e *entry) {
	var out removal
	defer s.notifyEvicted(&out)
	defer s.deleteFiles(&out)
	s.damageMu.Lock()
	defer s.damageMu.Unlock()
	s.mu.Lock()
	before, closed := e.journaled, s.isClosedPartial(e)
	s.mu.Unlock()
	if !closed {
		return
	}
	good, err := s.verifyClosed(e, before)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || good.bytes == before.bytes || !s.isClosedPartial(e) || !maps.Equal(e.journaled.at, before.at) {
		return
	}
	log.Warnw("partial blob is damaged on disk, dropping pieces", "blob", e.digest, "bytes", before.bytes-good.bytes)
	if e.journaled = good; good.bytes == 0 {
		s.removeEntry(e, &out)
	}
}

// isClosedPartial reports whether an entry is a closed partial of the store. Store.mu must be held.
func (s *Store) isClosedPartial(e *entry) bool {
	return !s.closed && s.entries[e.digest] == e && e.state == stateResumable
}

// verifyClosed returns those of the listed pieces of a partial that match their records.
func (s *Store) verifyClosed(e *entry, listed journaled) (good journaled, err error) {
	data, err := os.Open(s.paths.partial(e.digest))
	if errors.Is(err, fs.ErrNotExist) {
		return good, nil
	} else if err != nil {
		return good, err
	}
	defer data.Close()
	for i, at := range listed.at {
		r, err := s.readRecordAt(e, i, at)
		if err == nil {
			_, err = r.verify(data, e.layout)
		}
		if err == nil {
			good.add(r, e.layout)
		} else if !errors.Is(err, ErrNotFound) && !errors.Is(err, ErrCorrupt) {
			return good, err
		}
	}
	return good, nil
}
