package store

import (
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"io"
	rand "math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/opencontainers/go-digest"
)

type countedReads struct {
	io.ReaderAt
	n atomic.Int64
}

func (c *countedReads) ReadAt(b []byte, off int64) (int, error) {
	c.n.Add(int64(len(b)))
	return c.ReaderAt.ReadAt(b, off)
}

// writeFrom writes piece i of data with its Step from the given state.
func writeFrom(t *testing.T, p *Partial, data []byte, i int, from State) {
	t.Helper()
	piece, _ := pieceOf(p.layout, data, i)
	sum, step := SumPiece(piece, from)
	if err := p.FinishPiece(i, 0, piece, sum, step, proofOf(i)); err != nil {
		t.Fatal(err)
	}
}

// Whatever states come with the pieces, and in whatever order: exactly the right blob is verified, and
// the hasher reads exactly the bytes for which no Step fits.
func TestDigestDependsOnBytesAlone(t *testing.T) {
	s := tempStore(t)
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		right := sample(seed, 2*smallPieces+r.IntN(6)*smallPieces+[]int{0, 1, 63, 64, 65, 1000}[r.IntN(6)])
		sent, lie := slices.Clone(right), r.IntN(2) == 0
		if lie {
			sent[[]int{r.IntN(len(sent)), len(sent) - 1}[r.IntN(2)]] ^= 1
		}
		p := begin(t, s, right)
		reads := &countedReads{ReaderAt: p.hasher.src}
		p.hasher.src = reads
		before := s.Rehashed()
		var wantRead int64
		for _, i := range r.Perm(p.Pieces()) {
			off, n := p.layout.span(i)
			fits := stateAfter(sent[:off])
			from := []State{fits, fits, stateAfter(right[:off]), stateAfter(right[:off]), firstState, {1}, {}}[r.IntN(7)]
			if from == fits {
				n %= sha256.BlockSize
			}
			wantRead += n
			writeFrom(t, p, sent, i, from)
		}
		if err := p.Verify(t.Context()); lie && !errors.Is(err, ErrDigestMismatch) || !lie && err != nil {
			t.Fatalf("seed %d, wrong bytes %v: %v", seed, lie, err)
		}
		if got := reads.n.Load(); got != wantRead {
			t.Fatalf("seed %d: read %d bytes back, want %d", seed, got, wantRead)
		}
		if got := s.Rehashed() - before; got != wantRead {
			t.Fatalf("seed %d: counted %d rehashed bytes, want %d", seed, got, wantRead)
		}
		if err := p.Discard(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestStepsOfOtherBytesDoNotCount(t *testing.T) {
	right := sample(1, 3*smallPieces)
	wrong := slices.Clone(right)
	wrong[smallPieces] ^= 1
	from := stateAfter(right[:smallPieces])
	for name, write := range map[string]func(*testing.T, *Partial){
		"dropped by Reset": func(t *testing.T, p *Partial) {
			writeFrom(t, p, right, 1, from)
			if err := p.Reset(); err != nil {
				t.Fatal(err)
			}
			writePieces(t, p, wrong, 1)
		},
		"refused as a conflict": func(t *testing.T, p *Partial) {
			writePieces(t, p, wrong, 1)
			piece, _ := pieceOf(p.layout, right, 1)
			sum, step := SumPiece(piece, from)
			if err := p.FinishPiece(1, 0, piece, sum, step, nil); !errors.Is(err, ErrConflict) {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := begin(t, tempStore(t), right)
			defer p.Close()
			write(t, p)
			writePieces(t, p, right, 0, 2)
			if err := p.Verify(t.Context()); !errors.Is(err, ErrDigestMismatch) {
				t.Errorf("got %v, want a digest mismatch", err)
			}
		})
	}
}

func TestBlobWithSHA512IgnoresSteps(t *testing.T) {
	data := sample(1, 3*smallPieces)
	sum := sha512.Sum512(data)
	p, err := tempStore(t).Begin(digest.NewDigestFromBytes(digest.SHA512, sum[:]), int64(len(data)), smallPieces)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	for i := range p.Pieces() {
		writeFrom(t, p, data, i, stateAfter(data[:i*smallPieces]))
	}
	if err := p.Verify(t.Context()); err != nil || p.State(1).Known() {
		t.Errorf("Verify: %v; state %x", err, p.State(1))
	}
}

// checkStates fails unless b knows the right state at the start of each piece.
func checkStates(t *testing.T, b *Blob, data []byte) {
	t.Helper()
	for i := range b.Pieces() {
		if b.State(i) != stateAfter(data[:i*smallPieces]) {
			t.Errorf("piece %d has the state %x", i, b.State(i))
		}
	}
}

func TestCompleteBlobHasRightStatesAfterWrongOnes(t *testing.T) {
	data := sample(1, 4*smallPieces+5)
	p := begin(t, tempStore(t), data)
	defer p.Close()
	for i := range p.Pieces() {
		if p.AwaitState(i) != stateAfter(data[:i*smallPieces]) {
			t.Errorf("piece %d: the next writer gets a wrong state", i)
		}
		writeFrom(t, p, data, i, State{1})
	}
	b, err := p.Commit(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	checkStates(t, b, data)
}
