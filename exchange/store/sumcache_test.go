package store

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/opencontainers/go-digest"
)

func TestChecksumsComeWithTheCommitAndLeaveWithTheBlob(t *testing.T) {
	s, data := tempStore(t), sample(1, 5*smallPieces)
	commitBlob(t, s, data)
	d := digest.FromBytes(data)
	for i := range 5 {
		if _, ok := s.sums.get(s.entries[d], i); !ok {
			t.Errorf("the first read would have to hash piece %d", i)
		}
	}
	if err := s.Delete(d); err != nil || s.sums.bytes != 0 || s.sums.blobs.Len() != 0 {
		t.Errorf("delete: %v; %d bytes of checksums are left", err, s.sums.bytes)
	}
}

// However few checksums fit into memory, a read returns the right bytes or ErrCorrupt, and only a
// damaged blob fails.
func TestReadsAreRightWithAnyMemoryForChecksums(t *testing.T) {
	const pieceSize, size = 3 * sumSpan, 10*sumSpan + 17
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		cfg := testConfig(t.TempDir())
		cfg.PieceSize = func(int64) int64 { return pieceSize }
		s := openStore(t, cfg)
		s.sums.limit = rng.IntN(6 * blobOverhead)
		contents := [][]byte{sample(1, size), sample(2, size), sample(3, size)}
		var blobs []*Blob
		for _, data := range contents {
			commitBlob(t, s, data)
			b, err := s.Get(digest.FromBytes(data))
			if err != nil {
				t.Fatal(err)
			}
			defer b.Close()
			blobs = append(blobs, b)
		}
		damageAt := rng.IntN(50)
		for step := range 60 {
			if step == damageAt {
				damageByte(t, s.paths.blob(blobs[0].Digest()), rng.Int64N(size), true)
			}
			k, off := rng.IntN(len(blobs)), rng.IntN(size)
			got := make([]byte, rng.IntN(size-off+1))
			_, err := blobs[k].ReadAt(got, int64(off))
			refused := errors.Is(err, ErrCorrupt) && k == 0 && step >= damageAt
			if !refused && (err != nil || !bytes.HasPrefix(contents[k][off:], got)) {
				t.Fatalf("seed %d, step %d: %d bytes at %d are not right: %v", seed, step, len(got), off, err)
			}
			if s.sums.bytes > s.sums.limit {
				t.Fatalf("seed %d: %d bytes of checksums, want at most %d", seed, s.sums.bytes, s.sums.limit)
			}
		}
	}
}
