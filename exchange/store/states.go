package store

import (
	"bytes"
	"crypto/sha256"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/opencontainers/go-digest"
)

// The file of states has the State at the start of each piece of a complete blob, and nothing else.
// It lets peers still get the States after a restart. It needs no checksum, because a wrong State
// only costs time (Step). The States are not in the sidecar, because earlier versions have to be
// able to read that.

// minSizeForStates is the size of the smallest blob that gets a file of states. For a smaller one,
// the file would cost more than it is likely to save.
const minSizeForStates = 16 << 20

// writeStates keeps the states of a complete blob, if it has any and is large enough.
func (s *Store) writeStates(e *entry, l pieceLayout, states []State) {
	if l.size < minSizeForStates || len(states) < l.pieces() || !states[0].Known() {
		return
	}
	var b bytes.Buffer
	for _, state := range states[:l.pieces()] {
		b.Write(state[:])
	}
	if err := s.writeFile(s.paths.states(e.digest), b.Bytes(), false); err != nil {
		log.Debugw("writing hash states failed", "blob", e.digest, "err", err)
	}
}

// readStates returns what writeStates has kept, or nil.
func (s *Store) readStates(e *entry, l pieceLayout) []State {
	if l.size < minSizeForStates {
		return nil
	}
	f, err := os.Open(s.paths.states(e.digest))
	if err != nil {
		return nil
	}
	defer f.Close()
	want := l.pieces() * sha256.Size
	b, err := io.ReadAll(io.LimitReader(f, int64(want)+1))
	if err != nil || len(b) != want {
		return nil
	}
	states := make([]State, l.pieces())
	for i := range states {
		states[i] = State(b[i*sha256.Size:])
	}
	return states
}

// removeOrphanedStates deletes the states and checkpoints of blobs that are gone: earlier versions
// leave these files behind when they evict a blob. Only Open calls it.
func (s *Store) removeOrphanedStates() {
	files, _ := readDir(s.paths.allStates()) // the store works without them
	for _, f := range files {
		name, isCheckpoints := strings.CutSuffix(f.Name(), checkpointsExt)
		hex, algorithm, _ := strings.Cut(name, ".")
		d := digest.NewDigestFromEncoded(digest.Algorithm(algorithm), hex)
		if e := s.entries[d]; e == nil || e.state != stateComplete && !isCheckpoints {
			s.remove(filepath.Join(s.paths.allStates(), f.Name()))
		}
	}
}

// removeSidecar deletes the files that describe a complete blob.
func (s *Store) removeSidecar(e *entry) {
	s.remove(s.paths.meta(e.digest))
	if e.layout.size >= minSizeForStates {
		s.remove(s.paths.states(e.digest))
	}
}
