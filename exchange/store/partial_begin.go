package store

import (
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/opencontainers/go-digest"
)

// Begin opens a blob of size bytes for writing, in pieces of pieceSize bytes; the last piece
// may be shorter. If an earlier Partial left pieces of the same layout, Begin hashes them
// (about 0.4 s for each GB on two cores) and keeps those that match the journal. Pieces of
// another layout are thrown away.
//
// ErrComplete: the store has the blob. ErrInUse: a Partial or Put of it is in progress.
// ErrNoSpace: the blob does not fit even after evicting everything unused.
func (s *Store) Begin(d digest.Digest, size, pieceSize int64) (p *Partial, err error) {
	defer describe("begin", d, &err)
	l, err := s.startWrite(d, size, pieceSize)
	if err != nil {
		return nil, err
	}
	defer s.ops.Done()
	if p, err = s.resumePartial(d, l); p == nil && err == nil {
		e := &entry{digest: d, layout: l}
		err = s.create(e, newBlob(l.size), func() (err error) { p, err = s.createPartialFiles(e); return err })
	}
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.e.state, p.e.partial, p.e.used = stateOpen, p, s.now()
	return p, nil
}

// resumePartial reopens the files that an earlier Partial of the same blob and layout left. It
// returns nil if there are none that can be used.
func (s *Store) resumePartial(d digest.Digest, l pieceLayout) (*Partial, error) {
	s.mu.Lock()
	e := s.entries[d]
	if e == nil || e.state != stateResumable || e.layout != l {
		s.mu.Unlock()
		return nil, nil
	}
	e.state = stateBusy
	s.mu.Unlock()
	p, err := s.reopenPartialFiles(e)
	switch {
	case err == nil:
		return p, nil
	case errors.Is(err, errHeader) || errors.Is(err, fs.ErrNotExist):
		log.Warnw("cannot resume partial blob, starting again", "blob", d, "err", err)
		s.discardEntry(e)
		return nil, nil
	}
	s.partialClosed(e, true, e.journaled)
	return nil, noSpace(err)
}

func (s *Store) createPartialFiles(e *entry) (p *Partial, err error) {
	data, err := s.disk.Open(s.paths.partial(e.digest), os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return nil, err
	}
	defer closeOnError(data, &err)
	if err := s.allocate(e, data); err != nil {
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
	return newPartial(s, e, data, j), nil
}

func closeOnError(c io.Closer, err *error) {
	if *err != nil {
		_ = c.Close()
	}
}

// reopenPartialFiles opens the files of a closed partial and verifies the pieces that its journal
// lists.
func (s *Store) reopenPartialFiles(e *entry) (p *Partial, err error) {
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
	journaled := make(map[int]record)
	l, good, err := scanJournal(io.NewSectionReader(f, 0, info.Size()), e.digest, func(r record) { journaled[r.piece] = r })
	if err != nil {
		return nil, err
	}
	if l != e.layout {
		return nil, errHeader
	}
	if err := f.Truncate(good); err != nil {
		return nil, err
	}
	if err := s.allocate(e, data); err != nil {
		return nil, err
	}
	head := int64(len(journalHeader(e.digest, l)))
	p = newPartial(s, e, data, &journal{f: f, head: head, end: good})
	p.verifyJournaled(journaled)
	return p, nil
}

// verifyJournaled hashes the pieces that a journal lists and keeps those that match. Nobody
// else uses p yet.
func (p *Partial) verifyJournaled(journaled map[int]record) {
	todo := make(chan record)
	var wg sync.WaitGroup
	var failed atomic.Int64
	for range min(runtime.GOMAXPROCS(0), len(journaled)) {
		wg.Go(func() {
			for r := range todo {
				off, n := p.layout.span(r.piece)
				p.s.hashing <- struct{}{}
				sum, written := sha256.New(), checksums{}
				err := copyRange(io.MultiWriter(sum, &written), p.data, off, n)
				<-p.s.hashing
				if err != nil || Hash(sum.Sum(nil)) != r.hash {
					failed.Add(1)
					continue
				}
				p.addPiece(r, written)
			}
		})
	}
	for _, r := range journaled {
		todo <- r
	}
	close(todo)
	wg.Wait()
	if len(journaled) > 0 {
		log.Infow("partial blob resumed", "blob", p.e.digest, "bytes", p.bytes, "pieces", p.held, "failed", failed.Load())
	}
}
