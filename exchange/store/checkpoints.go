package store

import (
	"crypto/sha256"
	"errors"
	"os"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store/sha256x2"
)

// Only the first node that hashes a piece has to compute SHA-256 serially. That node notes
// checkpoints: the States at the start of 16 equal parts. Other nodes hash the parts in parallel,
// and check that each part ends in the State with which the next one began. If so, the result is
// the true SHA-256. So checkpoints need no signature and no checksum: wrong ones cost time and
// nothing else.
//
// Each blob has a file with CheckpointsSize bytes for each piece, so checkpoints take no memory.

const (
	lanes = sha256x2.Lanes
	// setSize is the length in bytes of the checkpoints of one hash.
	setSize = lanes * sha256.Size
	// CheckpointsSize is the length in bytes of the checkpoints of a piece.
	CheckpointsSize = 2 * setSize
	// minSizeForCheckpoints is the size of the smallest piece that is worth a file operation.
	minSizeForCheckpoints = 256 << 10
	// The length of a part is a multiple of partAlign. The protocol fixes this value.
	partAlign = 512
)

// checkpoints has two sets of States: one for the hash of the piece, and one for the digest of its
// blob. The second set is zero if the State at the start of the piece was not known.
type checkpoints [2]sha256x2.LaneStates

// Indexes of checkpoints.
const (
	ofPiece = iota
	ofBlob
)

// UsesCheckpoints reports whether checkpoints save this processor time for a piece of n bytes.
// If not, the store does not note any.
func UsesCheckpoints(n int64) bool { return n >= minSizeForCheckpoints && sha256x2.FastLanes() }

// partSize returns the distance between the checkpoints of a piece of n bytes. Less than 8 KiB
// follow the last part.
func partSize(n int64) int64 { return n / lanes / partAlign * partAlign }

func encodeCheckpoints(sets ...sha256x2.LaneStates) []byte {
	b := make([]byte, 0, len(sets)*setSize)
	for k := range sets {
		for i := range lanes {
			b = append(b, sets[k][i][:]...)
		}
	}
	return b
}

// parseCheckpoints reads CheckpointsSize bytes.
func parseCheckpoints(b []byte) (c checkpoints) {
	for k := range c {
		for i := range lanes {
			c[k][i] = State(b[k*setSize+i*sha256.Size:])
		}
	}
	return c
}

// follow hashes the parts side by side, and returns the States after the last part. ok is true only
// if the checkpoints are those that serial hashing from the given States would have noted.
func (c *checkpoints) follow(own, blob State, parts []byte) (ownEnd, blobEnd State, ok bool) {
	if c[ofPiece][0] != own || c[ofBlob][0] != blob {
		return State{}, State{}, false
	}
	ends := *c
	sets := ends[:]
	if !blob.Known() {
		sets = ends[:ofBlob]
	}
	sha256x2.AdvanceLanes(sets, parts)
	for k := range sets {
		for i := 1; i < lanes; i++ {
			if ends[k][i-1] != c[k][i] {
				return State{}, State{}, false
			}
		}
	}
	return ends[ofPiece][lanes-1], ends[ofBlob][lanes-1], true
}

// writeCheckpoints stores the sets of piece i from index first on. A failure only costs peers time.
func (p *Partial) writeCheckpoints(i, first int, sets ...sha256x2.LaneStates) {
	f, err := p.s.disk.Open(p.s.paths.checkpoints(p.e.digest), os.O_WRONLY|os.O_CREATE)
	if err == nil {
		_, err = f.WriteAt(encodeCheckpoints(sets...), int64(i*CheckpointsSize+first*setSize))
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		log.Debugw("writing hash checkpoints failed", "blob", p.e.digest, "err", err)
	}
}

// Checkpoints returns the checkpoints of piece i of a complete or partial blob, for
// Summer.AddWhole at a peer. It returns nil if the store has none.
func (s *Store) Checkpoints(d digest.Digest, i int) []byte {
	if !sha256x2.FastLanes() || checkDigest(d) != nil {
		return nil
	}
	f, err := openFile(s.paths.checkpoints(d), os.O_RDONLY)
	if err != nil {
		return nil
	}
	defer f.Close()
	b := make([]byte, CheckpointsSize)
	_, err = f.ReadAt(b, int64(i)*CheckpointsSize)
	if err != nil || !State(b).Known() {
		return nil
	}
	return b
}

// removeCheckpoints deletes the checkpoints of a complete or partial blob.
func (s *Store) removeCheckpoints(e *entry) {
	if e.layout.size >= minSizeForCheckpoints {
		s.remove(s.paths.checkpoints(e.digest))
	}
}
