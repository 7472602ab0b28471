package store

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store/sha256x2"
)

// checkpointsOf computes the checkpoints of a piece with crypto/sha256.
func checkpointsOf(piece []byte, from State) []byte {
	var c checkpoints
	own, blob, part := sha256.New(), sha256x2.Resume(from, 0), int(partSize(int64(len(piece))))
	for i := range lanes {
		c[ofPiece][i] = sha256x2.StateOf(own)
		if from.Known() {
			c[ofBlob][i] = sha256x2.StateOf(blob)
		}
		own.Write(piece[i*part:][:part])
		blob.Write(piece[i*part:][:part])
	}
	return encodeCheckpoints(c[:]...)
}

// laneSummer returns a Summer that uses checkpoints on any processor, and for small pieces too.
func laneSummer(piece []byte, from State) *Summer {
	s := NewSummer(0, from)
	s.noted, s.part = new(checkpoints), partSize(int64(len(piece)))
	return s
}

// checkAddWhole compares hash, Step and noted checkpoints with those of crypto/sha256.
func checkAddWhole(t *testing.T, piece []byte, from State, claimed []byte) {
	t.Helper()
	s := laneSummer(piece, from)
	s.AddWhole(piece, claimed)
	sum, step := s.Sum()
	want := Step{noted: step.noted}
	if from.Known() {
		n := len(piece) - len(piece)%sha256.BlockSize
		h := sha256x2.Resume(from, 0)
		h.Write(piece[:n])
		want = Step{from, sha256x2.StateOf(h), int64(n), step.noted}
	}
	if sum != sha256.Sum256(piece) || step != want {
		t.Fatalf("%d bytes from %x: wrong hash or step", len(piece), from)
	}
	if !bytes.Equal(encodeCheckpoints(step.noted[:]...), checkpointsOf(piece, from)) {
		t.Fatalf("%d bytes from %x: wrong checkpoints would be passed on", len(piece), from)
	}
}

func flipped(b []byte, at int) []byte {
	b = slices.Clone(b)
	b[at] ^= 1
	return b
}

func TestHashDoesNotDependOnCheckpoints(t *testing.T) {
	piece := sample(1, lanes*partAlign+100)
	for _, from := range []State{{}, {1}} {
		right := checkpointsOf(piece, from)
		for _, claimed := range [][]byte{right, nil, right[1:], make([]byte, CheckpointsSize), checkpointsOf(piece, State{2})} {
			checkAddWhole(t, piece, from, claimed)
		}
		for at := 0; at < CheckpointsSize; at += sha256.Size + 1 {
			checkAddWhole(t, piece, from, flipped(right, at))
		}
		for at := 0; at < len(piece); at += partAlign {
			checkAddWhole(t, flipped(piece, at), from, right)
		}
		// A true chain, but from a state with which SHA-256 does not begin.
		checkAddWhole(t, piece, from, slices.Concat(checkpointsOf(piece, State{2})[setSize:], right[setSize:]))
	}
}

func TestRightCheckpointsAreUsed(t *testing.T) {
	piece := sample(1, 2*lanes*partAlign)
	for _, from := range []State{{}, {1}} {
		s := laneSummer(piece, from)
		s.addInLanes(piece, parseCheckpoints(checkpointsOf(piece, State{1})))
		if s.added != int64(len(piece)) {
			t.Errorf("from %x: %d bytes were hashed in lanes", from, s.added)
		}
	}
}

func FuzzCheckpoints(f *testing.F) {
	f.Add(uint16(0), byte(1), byte(1), uint16(0), []byte{}, []byte{})
	f.Add(uint16(9000), byte(0), byte(1), uint16(40), []byte{1}, []byte{})
	f.Add(uint16(63), byte(1), byte(1), uint16(8000), []byte{}, []byte{1})
	f.Fuzz(func(t *testing.T, extra uint16, from, claimedFrom byte, at uint16, inStates, inPiece []byte) {
		piece := sample(uint64(at), lanes*partAlign+int(extra))
		claimed := checkpointsOf(piece, State{claimedFrom})
		copy(claimed[int(at)%len(claimed):], inStates)
		copy(piece[int(at)%len(piece):], inPiece)
		checkAddWhole(t, piece, State{from}, claimed)
	})
}

func TestCheckpointsLastAsLongAsTheirBlob(t *testing.T) {
	const size = minSizeForCheckpoints
	data := sample(1, 2*size+1)
	d := digest.FromBytes(data)
	s := tempStore(t, func(c *Config) { c.PieceSize = func(int64) int64 { return size } })
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(pieces ...int) *Partial {
		p, err := s.Begin(d, int64(len(data)), size)
		must(err)
		for _, i := range pieces {
			writeFrom(t, p, data, i, State{})
		}
		return p
	}
	check := func(when string, want ...[]byte) {
		t.Helper()
		if !UsesCheckpoints(size) {
			clear(want)
		}
		for i := range want {
			if got := s.Checkpoints(d, i); !bytes.Equal(got, want[i]) {
				t.Errorf("%s: piece %d has the checkpoints %x", when, i, got)
			}
		}
	}
	first, second := data[:size], data[size:2*size]

	must(write(1).Close())
	s = s.reopened(t)
	check("in a partial blob", nil, checkpointsOf(second, State{}), nil)
	p := write(0, 2)
	b, err := p.Commit(t.Context())
	must(err)
	must(errors.Join(b.Close(), p.Close()))
	s = s.reopened(t)
	check("after the hasher has passed", checkpointsOf(first, firstState), checkpointsOf(second, stateAfter(first)), nil)
	must(s.Delete(d))
	check("after Delete", nil, nil)
	must(write(1).Discard())
	check("after Discard", nil, nil)
	must(errors.Join(write(1).Close(), os.Remove(s.paths.partial(d))))
	s = s.reopened(t)
	check("after an earlier version has evicted the blob", nil, nil)
}

func BenchmarkCheckpoints(b *testing.B) {
	piece := sample(1, 512<<10)
	for name, from := range map[string]State{"hash": {}, "hash and step": firstState} {
		for way, claimed := range map[string][]byte{"noting": nil, "in lanes": checkpointsOf(piece, from)} {
			b.Run(name+", "+way, func(b *testing.B) {
				b.SetBytes(int64(len(piece)))
				for b.Loop() {
					NewSummer(int64(len(piece)), from).AddWhole(piece, claimed)
				}
			})
		}
	}
}
