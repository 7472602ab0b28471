package store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	rand "math/rand/v2"
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"
)

// However a piece was written and however it is read: a read fails if it touches a damaged span, and
// else returns the right bytes.
func TestReadsOfPartialAreChecked(t *testing.T) {
	const pieceSize = 3*sumSpan + 100
	s, data := tempStore(t), sample(1, 2*pieceSize+sumSpan+5)
	d := digest.FromBytes(data)
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		p, err := s.Begin(d, int64(len(data)), pieceSize)
		if err != nil {
			t.Fatal(err)
		}
		for i := range p.Pieces() {
			piece, sum := pieceOf(p.layout, data, i)
			first := r.IntN(len(piece) - 1)
			second := first + r.IntN(len(piece)-first)
			if err := errors.Join(
				p.WritePart(i, 0, piece[:first]), p.WritePart(i, int64(first), piece[first:second]),
				p.FinishPiece(i, int64(second), piece[second:], sum, Step{}, nil),
			); err != nil {
				t.Fatal(err)
			}
		}
		at := r.IntN(len(data))
		damageByte(t, s.paths.partial(d), int64(at), true)
		spanStart := at - at%pieceSize%sumSpan
		spanEnd := min(spanStart+sumSpan, (at/pieceSize+1)*pieceSize)
		for range 50 {
			off := []int{r.IntN(len(data)), sumSpan * r.IntN(4)}[r.IntN(2)]
			got := make([]byte, 1+r.IntN(len(data)-off))
			n, err := p.ReadAt(got, int64(off))
			if touches := off < spanEnd && off+len(got) > spanStart; touches && (n != 0 || !errors.Is(err, ErrCorrupt)) ||
				!touches && (err != nil || !bytes.Equal(got, data[off:][:len(got)])) {
				t.Fatalf("seed %d, damage at %d: %d of %d bytes at %d, %v", seed, at, n, len(got), off, err)
			}
		}
		if err := p.Discard(); err != nil {
			t.Fatal(err)
		}
	}
}

// A damaged partial is not committed, however its digest was computed. Only the damaged piece has to be
// written again, and only its own bytes are taken for it.
func TestDamagedPartialIsNotCommitted(t *testing.T) {
	data := sample(1, 4*smallPieces)
	d := digest.FromBytes(data)
	for name, fill := range map[string]func(*testing.T, *Store, func()) *Partial{
		"by steps": func(t *testing.T, s *Store, damage func()) *Partial {
			p := begin(t, s, data)
			for i := range p.Pieces() {
				writeFrom(t, p, data, i, stateAfter(data[:i*smallPieces]))
			}
			damage()
			return p
		},
		"before the hasher reads": func(t *testing.T, s *Store, damage func()) *Partial {
			p := begin(t, s, data)
			writePieces(t, p, data, 1, 2, 3)
			damage()
			writePieces(t, p, data, 0)
			return p
		},
		"after it is resumed and verified": func(t *testing.T, s *Store, damage func()) *Partial {
			p := begin(t, s, data)
			writePieces(t, p, data)
			p.Close()
			p = begin(t, s, data)
			if err := p.Verify(t.Context()); err != nil {
				t.Fatal(err)
			}
			damage()
			return p
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := tempStore(t)
			p := fill(t, s, func() { damageByte(t, s.paths.partial(d), 2*smallPieces+1, true) })
			defer p.Close()
			if _, err := p.Commit(t.Context()); !errors.Is(err, ErrCorrupt) {
				t.Fatalf("commit: %v", err)
			}
			proof := p.Proof(2)
			if dropped, err := p.DropDamaged(); err != nil || !slices.Equal(dropped, []int{2}) {
				t.Fatalf("dropped %v, %v", dropped, err)
			}
			if _, sum := pieceOf(p.layout, data, 2); p.Have(2) || p.Hash(2) != sum {
				t.Errorf("the dropped piece: held %v, hash %x", p.Have(2), p.Hash(2))
			}
			if !bytes.Equal(p.Proof(2), proof) {
				t.Errorf("the dropped piece has proof %q, want %q", p.Proof(2), proof)
			}
			other := data[:smallPieces]
			if err := p.WritePiece(2, other, sha256.Sum256(other), nil); !errors.Is(err, ErrConflict) {
				t.Errorf("other bytes for the piece: %v", err)
			}
			writePieces(t, p, data, 2)
			b, err := p.Commit(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer b.Close()
			wantContent(t, b, data)
		})
	}
}

// A shutdown does not wait until a large blob is read back, and costs none of its pieces.
func TestCancelledCommitKeepsPieces(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	piece := make([]byte, readBackStep/64)
	sum := sha256.Sum256(piece)
	for name, row := range map[string]struct {
		pieces int
		want   error
	}{
		"one step":  {2, nil},
		"two steps": {65, context.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			s, d, size := tempStore(t), File([]byte(name)), int64(row.pieces*len(piece))
			p, err := s.Begin(d, size, int64(len(piece)))
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			for i := range row.pieces {
				if err := p.WritePiece(i, piece, sum, nil); err != nil {
					t.Fatal(err)
				}
			}
			b, err := p.Commit(ctx)
			if err == nil {
				b.Close()
			}
			if !errors.Is(err, row.want) {
				t.Fatalf("commit: %v, want %v", err, row.want)
			}
			p.Close()
			if info, err := s.Stat(d); err != nil || info.Have != size || info.Complete != (row.want == nil) {
				t.Errorf("the store has %+v, %v", info, err)
			}
		})
	}
}
