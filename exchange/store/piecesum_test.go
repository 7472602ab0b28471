package store

import (
	"crypto/sha256"
	"slices"
	"testing"

	"github.com/meshd-project/meshd/exchange/store/sha256x2"
)

// firstState is the State before the first piece of every blob.
var firstState = stateAfter(nil)

// stateAfter returns the state of crypto/sha256 after whole blocks.
func stateAfter(blocks []byte) State {
	h := sha256.New()
	h.Write(blocks)
	return sha256x2.StateOf(h)
}

// checkSumPiece compares SumPiece with crypto/sha256, for the piece of blob that begins at off.
func checkSumPiece(t *testing.T, blob []byte, off int) {
	t.Helper()
	piece, from := blob[off:], stateAfter(blob[:off])
	sum, step := SumPiece(piece, from)
	if sum != sha256.Sum256(piece) {
		t.Fatalf("%d bytes at %d: wrong hash of the piece", len(piece), off)
	}
	h := sha256x2.Resume(step.End(), int64(off)+step.n)
	h.Write(piece[step.n:])
	if Hash(h.Sum(nil)) != sha256.Sum256(blob) {
		t.Fatalf("%d bytes at %d: the step does not lead to the digest", len(piece), off)
	}
}

func TestSumPieceAgreesWithStandardLibrary(t *testing.T) {
	data := sample(1, 1<<18)
	for n := range 300 {
		checkSumPiece(t, data[n%17:][:128+n], 128) // at any alignment in memory
	}
	for _, n := range []int{1<<16 - 1, 1 << 16, 1<<16 + 64, 1 << 18} {
		checkSumPiece(t, data[:n], 0)
	}
}

func FuzzSumPiece(f *testing.F) {
	f.Add([]byte{}, uint8(0))
	f.Add(sample(2, 1000), uint8(3))
	f.Fuzz(func(t *testing.T, blob []byte, before uint8) {
		checkSumPiece(t, blob, min(int(before), len(blob)/sha256.BlockSize)*sha256.BlockSize)
	})
}

func BenchmarkSumPiece(b *testing.B) {
	data := sample(1, 1<<20)
	for name, from := range map[string]State{"hash": {}, "hash and step": firstState} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(data)))
			for b.Loop() {
				SumPiece(data, from)
			}
		})
	}
}

func TestSummerTakesPieceInParts(t *testing.T) {
	piece, from := sample(1, 1000), State{1}
	wantSum, whole := SumPiece(piece, from)
	for name, c := range map[string]struct {
		part int
		want Step
	}{
		"whole blocks":           {128, whole},
		"parts that cut a block": {100, Step{}},
		"parts of half a block":  {32, Step{}},
	} {
		s := NewSummer(int64(len(piece)), from)
		for part := range slices.Chunk(piece, c.part) {
			s.Add(part)
		}
		if sum, step := s.Sum(); sum != wantSum || step != c.want {
			t.Errorf("%s: got %x and %v, want %x and %v", name, sum, step, wantSum, c.want)
		}
	}
}
