package store

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/opencontainers/go-digest"
)

// Begin opens a blob of size bytes for writing, in pieces of pieceSize bytes; the last piece
// may be shorter. It takes the room of the whole blob. If an earlier Partial left pieces of the same
// layout, Begin hashes them (about 0.4 s for each GB on two cores) and keeps those that match the
// journal. Pieces of another layout are thrown away.
//
// ErrComplete: the store has the blob. ErrInUse: a Partial of it is open.
// ErrNoSpace: the blob does not fit even after evicting everything unused.
func (s *Store) Begin(d digest.Digest, size, pieceSize int64) (*Partial, error) {
	return s.begin(d, size, pieceSize, false, false)
}

// BeginSparse is Begin for a blob of which only some pieces are wanted. A piece takes its room when
// it is written, so any write may evict blobs or return ErrNoSpace. A piece of an earlier Partial
// counts as held at once, and is hashed when it is first read.
func (s *Store) BeginSparse(d digest.Digest, size, pieceSize int64) (*Partial, error) {
	return s.begin(d, size, pieceSize, true, false)
}

// BeginForClient is Begin, or BeginSparse, for a blob that a client of this host writes to the disk
// too. The store takes the blob only if the disk has room for both copies (yield.go).
func (s *Store) BeginForClient(d digest.Digest, size, pieceSize int64, sparse bool) (*Partial, error) {
	return s.begin(d, size, pieceSize, sparse, true)
}

func (s *Store) begin(d digest.Digest, size, pieceSize int64, sparse, forClient bool) (p *Partial, err error) {
	defer describe("begin", d, &err)
	l, err := s.startWrite(d, size, pieceSize)
	if err != nil {
		return nil, err
	}
	defer s.ops.Done()
	defer s.beginning.lock(d)()
	return s.openPartial(d, l, sparse, forClient)
}

// openPartial resumes or creates the partial of a blob. The caller holds the blob's lock in s.beginning.
func (s *Store) openPartial(d digest.Digest, l pieceLayout, sparse, forClient bool) (p *Partial, err error) {
	disk, err := s.diskSpace()
	if err != nil {
		return nil, err
	}
	e := &entry{digest: d, layout: l, forClient: forClient}
	s.mu.Lock()
	e.class = s.classify(e, disk, s.pinnedRoom())
	s.mu.Unlock()
	if p, err = s.resumePartial(e, sparse); p == nil && err == nil {
		n := l.size
		if sparse {
			e.spared, n = l.size, min(l.size, l.pieceSize)
		}
		err = s.create(e, func() demand { return s.demandFor(e, n) }, func() (err error) { p, err = s.createPartialFiles(e, sparse); return err })
	}
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.e.state, p.e.partial, p.e.used = stateOpen, p, s.now()
	s.writePublicMark(p.e)                             // its journal may be new
	if p.e.class == classCopied && s.copying[d] == 0 { // Want was called meanwhile
		s.setClass(p.e, classWanted)
	}
	return p, nil
}

// Reserve gives a partial of BeginSparse the room of the whole blob, as Begin does. After ErrNoSpace
// its pieces still take their room one by one. It waits for writes in progress.
func (p *Partial) Reserve() (err error) {
	defer describe("make room for", p.e.digest, &err)
	if err := p.takeExclusive(); err != nil {
		return err
	}
	defer p.endExclusive(accessOpen)
	if p.roomless == nil {
		return nil
	}
	if err := p.s.reserveAll(p.e, p.data, p.layout.size-p.Held()); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.roomless = nil
	return nil
}

// reserveAll gives a partial the room and the disk blocks of the whole blob. missing is how many
// bytes are not written yet.
func (s *Store) reserveAll(e *entry, data file, missing int64) error {
	return s.grow(e, e.layout.size, func() error { return s.allocate(e, data, missing) })
}

// resumePartial reopens the files that an earlier Partial left, if it had the digest and the
// layout of like. It returns nil if there are none that can be used.
func (s *Store) resumePartial(like *entry, sparse bool) (*Partial, error) {
	d := like.digest
	s.mu.Lock()
	e := s.entries[d]
	if e == nil || e.state != stateResumable || e.layout != like.layout {
		s.mu.Unlock()
		return nil, nil
	}
	e.state, e.forClient = stateBusy, like.forClient
	s.setClass(e, like.class)
	kept, room := e.journaled, e.room()
	s.mu.Unlock()
	p, err := s.reopenPartialFiles(e, kept, sparse)
	switch {
	case err == nil:
		return p, nil
	case errors.Is(err, errHeader) || errors.Is(err, fs.ErrNotExist):
		log.Warnw("cannot resume partial blob, starting again", "blob", d, "err", err)
		s.discardEntry(e)
		return nil, nil
	}
	s.partialClosed(e, kept, room)
	return nil, noSpace(err)
}

func (s *Store) createPartialFiles(e *entry, sparse bool) (p *Partial, err error) {
	data, err := s.disk.Open(s.paths.partial(e.digest), os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return nil, err
	}
	defer closeOnError(data, &err)
	if sparse {
		err = data.Truncate(e.layout.size)
	} else {
		err = s.allocate(e, data, e.layout.size)
	}
	if err != nil {
		return nil, err
	}
	f, err := s.disk.Open(s.paths.journal(e.digest), os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return nil, err
	}
	defer closeOnError(f, &err)
	j, err := newJournal(f, e)
	if err != nil {
		return nil, err
	}
	if p = newPartial(s, e, data, j); sparse {
		p.trustJournaled(nil)
	}
	return p, nil
}

func closeOnError(c io.Closer, err *error) {
	if *err != nil {
		_ = c.Close()
	}
}

// reopenPartialFiles opens the files of a closed partial with the pieces in kept.
func (s *Store) reopenPartialFiles(e *entry, kept journaled, sparse bool) (p *Partial, err error) {
	data, err := s.disk.Open(s.paths.partial(e.digest), os.O_RDWR)
	if err != nil {
		return nil, err
	}
	defer closeOnError(data, &err)
	f, err := s.disk.Open(s.paths.journal(e.digest), os.O_RDWR)
	if err != nil {
		return nil, err
	}
	defer closeOnError(f, &err)
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	var records []record
	l, good, err := scanJournal(io.NewSectionReader(f, 0, info.Size()), e.digest, func(r record) {
		if kept.has(r) {
			records = append(records, r)
		}
	})
	if err != nil {
		return nil, err
	}
	if l != e.layout {
		return nil, errHeader
	}
	if err := f.Truncate(good); err != nil {
		return nil, err
	}
	head := int64(len(journalHeader(e.digest, l)))
	p = newPartial(s, e, data, &journal{f: f, head: head, end: good})
	if sparse {
		p.trustJournaled(records)
		return p, nil
	}
	if err := s.reserveAll(e, data, l.size-kept.bytes); err != nil {
		return nil, err
	}
	p.verifyJournaled(records)
	return p, nil
}

// trustJournaled marks the pieces of the records as held but unchecked, and all other pieces as
// having no room yet. No other goroutine uses p yet.
func (p *Partial) trustJournaled(records []record) {
	p.roomless = slices.Repeat([]bool{true}, len(p.pieces))
	for _, r := range records {
		p.addPiece(r, checksums{})
		p.roomless[r.piece] = false
	}
}

// verifyJournaled hashes the pieces of some records and keeps those that match. Nobody else uses p
// yet.
func (p *Partial) verifyJournaled(records []record) {
	todo := make(chan record)
	var wg sync.WaitGroup
	var failed atomic.Int64
	for range min(runtime.GOMAXPROCS(0), len(records)) {
		wg.Go(func() {
			for r := range todo {
				p.s.hashing <- struct{}{}
				written, err := r.verify(p.data, p.layout)
				<-p.s.hashing
				if err != nil {
					failed.Add(1)
					continue
				}
				p.addPiece(r, written)
			}
		})
	}
	for _, r := range records {
		todo <- r
	}
	close(todo)
	wg.Wait()
	p.hashPrefix()
	if len(records) > 0 {
		log.Infow("partial blob resumed", "blob", p.e.digest, "bytes", p.bytes, "pieces", p.held, "failed", failed.Load())
	}
}
