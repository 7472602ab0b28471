package store

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/opencontainers/go-digest"
)

type pieceState uint8

const (
	pieceMissing pieceState = iota
	pieceWriting            // a FinishPiece call is writing it
	pieceHeld
)

// piece is what a Partial knows about one of its pieces.
type piece struct {
	state     pieceState
	hash      Hash      // set once the piece is held; it stays if DropDamaged drops the piece
	proof     []byte    // set and kept together with hash
	at        int64     // offset of its record in the journal
	written   checksums // of the bytes from the piece's start that are in the file
	fromRange bool      // see FromRanges
}

// unchecked reports whether only the journal says that the piece is held: see BeginSparse.
func (pc piece) unchecked() bool { return pc.state == pieceHeld && pc.written.n == 0 }

// record returns the record of piece i, which is held.
func (pc piece) record(i int) record {
	return record{piece: i, hash: pc.hash, proof: pc.proof, at: pc.at, fromRange: pc.fromRange}
}

// access is what may be done with a Partial.
type access uint8

const (
	accessOpen      access = iota // pieces may be written
	accessExclusive               // Reset, Commit, Discard or Close has exclusive use of the files
	accessCommitted               // it can only be read and closed
	accessClosed
)

// Partial is a blob that is arriving. It is never evicted while it is open, that is until Close.
type Partial struct {
	s       *Store
	e       *entry
	layout  pieceLayout
	data    file
	journal *journal
	hasher  *hasher

	unflushed atomic.Int64                // bytes written since flushSoon began the last flush
	flushing  atomic.Bool                 // that flush is under way
	flushes   sync.WaitGroup              // the goroutines of flushSoon and writeOut
	postpone  atomic.Pointer[func() bool] // see Postpone

	mu       sync.Mutex
	cond     sync.Cond // signals changes of access, writers and the state of pieces
	access   access
	writers  int   // FinishPiece calls in progress
	broken   error // set if the files are in an unknown state: only Close is possible then
	pieces   []piece
	roomless []bool // the pieces that need room before they are written; nil: none does
	held     int    // number of pieces held
	bytes    int64  // bytes in them
	prefix   int    // pieces 0 to prefix-1 are held
	verified bool   // the whole blob matches its digest
}

func newPartial(s *Store, e *entry, data file, j *journal) *Partial {
	p := &Partial{
		s: s, e: e, layout: e.layout, data: data, journal: j,
		pieces: make([]piece, e.layout.pieces()),
	}
	p.hasher = newHasher(p)
	p.cond.L = &p.mu
	return p
}

// pieceHashIsDigest reports whether the blob is a single piece whose hash is also the blob's
// digest.
func (p *Partial) pieceHashIsDigest() bool {
	return len(p.pieces) == 1 && p.e.content().Algorithm() == digest.SHA256
}

// needsNoHasher reports whether the digest of the whole need not be computed: the hash of the
// single piece is the digest, or the blob is a File, which has none.
func (p *Partial) needsNoHasher() bool { return p.pieceHashIsDigest() || IsFile(p.e.digest) }

// Digest returns the blob's name.
func (p *Partial) Digest() digest.Digest { return p.e.digest }

// Size returns the blob's length in bytes.
func (p *Partial) Size() int64 { return p.layout.size }

// PieceSize returns the length in bytes of all pieces but the last.
func (p *Partial) PieceSize() int64 { return p.layout.pieceSize }

// Pieces returns the number of pieces.
func (p *Partial) Pieces() int { return len(p.pieces) }

// Held returns how many bytes of the blob are stored, counting whole pieces.
func (p *Partial) Held() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.bytes
}

// Have reports whether piece i is held: written, or found on disk by Begin or BeginSparse.
func (p *Partial) Have(i int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.has(i)
}

func (p *Partial) has(i int) bool {
	return i >= 0 && i < len(p.pieces) && p.pieces[i].state == pieceHeld
}

// Hash returns the SHA-256 of piece i, or zero if the piece was never held. DropDamaged does not
// change the result, so a caller that has just seen the piece gets its hash.
func (p *Partial) Hash(i int) Hash {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i < 0 || i >= len(p.pieces) {
		return Hash{}
	}
	return p.pieces[i].hash
}

// State returns the State at the start of piece i, as far as it is known, for SumPiece here or at a
// peer. It may be wrong, as may the pieces before it.
func (p *Partial) State(i int) State {
	if p.needsNoHasher() {
		return State{}
	}
	return p.hasher.State(i)
}

// AwaitState is like State, for a writer that continues after the last held piece. If the last
// pieces are still being hashed, it waits for the hasher, which takes some milliseconds.
func (p *Partial) AwaitState(i int) State {
	p.hasher.CatchUp(i)
	return p.State(i)
}

// Proof returns the proof that FinishPiece got with piece i, or nil if the piece was never held.
// Like the hash, the proof outlasts DropDamaged. The caller must not change it.
func (p *Partial) Proof(i int) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i < 0 || i >= len(p.pieces) {
		return nil
	}
	if len(p.pieces[i].proof) == 0 { // a piece left from a damaged blob has none
		return nil
	}
	return p.pieces[i].proof
}

// Root returns the SHA-256 over the hashes of all pieces in order. Two partials of the same size
// have the same root only if they have the same bytes. ErrIncomplete while pieces are missing.
func (p *Partial) Root() (Hash, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held < len(p.pieces) {
		return Hash{}, fmt.Errorf("store: root of %s: %w", p.e.digest, ErrIncomplete)
	}
	h := sha256.New()
	for i := range p.pieces {
		h.Write(p.pieces[i].hash[:])
	}
	return Hash(h.Sum(nil)), nil
}

// takeExclusive gives the caller exclusive use of the partial's files: it waits for writes in
// progress and keeps new ones out until endExclusive. It returns ErrClosed after Close, and
// ErrComplete after Commit.
func (p *Partial) takeExclusive() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.access == accessExclusive {
		p.cond.Wait()
	}
	switch p.access {
	case accessClosed:
		return ErrClosed
	case accessCommitted:
		return ErrComplete
	}
	p.access = accessExclusive
	for p.writers > 0 {
		p.cond.Wait()
	}
	return nil
}

// endExclusive ends what takeExclusive began: others may use the files again, as far as next
// allows it.
func (p *Partial) endExclusive(next access) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.access = next
	p.cond.Broadcast()
}

// Reset drops all pieces, but keeps the room reserved for the blob. Callers use it when the proofs
// of the pieces turned out to be wrong. It waits for writes in progress.
func (p *Partial) Reset() (err error) {
	defer describe("reset", p.e.digest, &err)
	if err := p.takeExclusive(); err != nil {
		return err
	}
	defer p.endExclusive(accessOpen)
	err = p.journal.Clear()
	p.hasher.Reset()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil { // the next Begin would read the old records
		p.broken = err
		return err
	}
	clear(p.pieces)
	p.held, p.bytes, p.prefix, p.verified = 0, 0, 0, false
	return nil
}

// Close closes the partial. Its pieces stay for GetPiece and a later Begin, and the room of the
// missing pieces is freed. If there are no pieces, Close removes the files. It waits for writes in
// progress. After Commit it only closes the descriptor. A second Close does nothing.
func (p *Partial) Close() error { return p.close(false) }

// Discard closes the partial and removes its files. After Commit it does the same as Close.
func (p *Partial) Discard() error { return p.close(true) }

func (p *Partial) close(discard bool) (err error) {
	defer describe("close", p.e.digest, &err)
	switch err := p.takeExclusive(); {
	case errors.Is(err, ErrComplete):
		return p.closeCommitted()
	case err != nil: // already closed
		return nil
	}
	p.hasher.Stop()
	p.awaitFlush()
	var kept journaled
	var room int64
	if !discard {
		kept = p.listHeld()
	}
	if kept.bytes > 0 {
		room = kept.trim(p.data, p.layout)
	}
	err = errors.Join(p.data.Close(), p.journal.f.Close())
	p.s.partialClosed(p.e, kept, room)
	p.endExclusive(accessClosed)
	return err
}

// closeCommitted closes a partial after its Commit.
func (p *Partial) closeCommitted() error {
	p.mu.Lock()
	first := p.access == accessCommitted
	p.access = accessClosed
	p.mu.Unlock()
	if !first {
		return nil
	}
	p.s.mu.Lock()
	p.e.partial = nil // from now on the blob may be evicted, unless a Blob is open
	p.s.mu.Unlock()
	return p.data.Close()
}

// listHeld returns the pieces that are held, or none if the files are in an unknown state.
func (p *Partial) listHeld() (j journaled) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, pc := range p.pieces {
		if pc.state == pieceHeld && p.broken == nil {
			j.add(pc.record(i), p.layout)
		}
	}
	return j
}
