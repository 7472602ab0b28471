package store

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"github.com/opencontainers/go-digest"
)

func TestStatesLastAsLongAsTheirBlob(t *testing.T) {
	const pieceSize = minSizeForStates / 2
	data := sample(1, minSizeForStates+1)
	d := digest.FromBytes(data)
	known := [3]State{firstState, stateAfter(data[:pieceSize]), stateAfter(data[:2*pieceSize])}
	s := tempStore(t, func(c *Config) { c.PieceSize = func(int64) int64 { return pieceSize } })
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	commit := func() {
		p, err := s.Begin(d, int64(len(data)), pieceSize)
		must(err)
		writePieces(t, p, data)
		b, err := p.Commit(t.Context())
		must(err)
		must(errors.Join(b.Close(), p.Close()))
	}
	restart := func(when string, want [3]State) {
		s = s.reopened(t)
		b, err := s.Get(d)
		must(err)
		if got := [3]State{b.State(0), b.State(1), b.State(2)}; got != want {
			t.Errorf("%s: states %x, want %x", when, got, want)
		}
		must(errors.Join(b.Check(0, b.Size()), b.Close()))
	}
	checkGone := func(when string) {
		if _, err := os.Stat(s.paths.states(d)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s, the file of states is left: %v", when, err)
		}
	}

	commit()
	restart("after a commit", known)
	must(os.Truncate(s.paths.states(d), 40))
	restart("with a torn file", [3]State{})
	must(os.Remove(s.paths.states(d)))
	restart("as an earlier version stores a blob", [3]State{})
	must(os.Remove(s.paths.meta(d)))
	restart("while the sidecar is computed again", known)
	restart("after that", known)
	must(s.Delete(d))
	checkGone("after Delete")

	commit()
	must(errors.Join(os.Remove(s.paths.blob(d)), os.Remove(s.paths.meta(d))))
	s = s.reopened(t)
	checkGone("after an earlier version has evicted the blob")
}
