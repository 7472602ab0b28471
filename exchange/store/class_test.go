package store

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

// tenBlobs returns a store with room for ten samples of 1 KiB. It has the first n, as pulled blobs.
func tenBlobs(t *testing.T, n int) (*Store, *clock) {
	t.Helper()
	s := tempStore(t, func(c *Config) { c.Capacity = 10 * kib })
	c := newClock(s)
	c.t = c.t.Add(-time.Hour)
	for i := range n {
		commitBlob(t, s, sample(uint64(i+1), kib))
		c.tick()
	}
	return s, c
}

// copySample stores sample i as a copy.
func copySample(t *testing.T, s *Store, i int) error {
	t.Helper()
	data := sample(uint64(i), kib)
	defer s.ExpectCopy(digest.FromBytes(data))()
	return cacheBlob(t, s, data)
}

func mustCopy(t *testing.T, s *Store, c *clock, samples ...int) {
	t.Helper()
	for _, i := range samples {
		if err := copySample(t, s, i); err != nil {
			t.Fatal(err)
		}
		c.tick()
	}
}

func wantSamples(t *testing.T, s *Store, want ...int) {
	t.Helper()
	if got := present(s, kib, 30); !slices.Equal(got, want) {
		t.Errorf("the store has %v, want %v", got, want)
	}
}

func TestCopiesTogetherTakeHalfOfTheCache(t *testing.T) {
	s, c := tenBlobs(t, 1)
	mustCopy(t, s, c, 11, 12, 13, 14, 15, 16, 17)
	wantSamples(t, s, 1, 13, 14, 15, 16, 17)
}

func TestCopiesEvictPulledBlobsOnlyAfterTheirLead(t *testing.T) {
	s, c := tenBlobs(t, 9)
	mustCopy(t, s, c, 11, 12)
	wantSamples(t, s, 1, 2, 3, 4, 5, 6, 7, 8, 9, 12)
	commitBlob(t, s, sample(10, kib))
	if err := copySample(t, s, 13); !errors.Is(err, ErrNoSpareRoom) {
		t.Errorf("a copy in a cache of pulled blobs: %v", err)
	}
	c.t = c.t.Add(wantedLead)
	mustCopy(t, s, c, 11, 12, 13, 14, 15, 16)
	wantSamples(t, s, 6, 7, 8, 9, 10, 12, 13, 14, 15, 16)
}

func TestClassOutlastsARestart(t *testing.T) {
	for name, row := range map[string]struct{ index, kill bool }{
		"from the sidecars": {false, true}, "from the index": {true, false}, "from an outdated index": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			s, c := tenBlobs(t, 8)
			mustCopy(t, s, c, 11, 12)
			c.t = c.t.Add(writtenBackAfter)
			if s.syncDue(t.Context()); row.index {
				s.saveIndex(anyChange)
			}
			if s.Want(digest.FromBytes(sample(11, kib))); row.kill {
				s.kill()
			}
			s = s.reopened(t)
			commitBlob(t, s, sample(9, kib))
			commitBlob(t, s, sample(10, kib))
			wantSamples(t, s, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11)
		})
	}
}

// readInRanges writes the pieces of a blob to a sparse partial, and returns how many the store takes.
func readInRanges(t *testing.T, s *Store, data []byte) (stored int) {
	t.Helper()
	p := beginSparse(t, s, data)
	defer p.Close()
	for i := range p.Pieces() {
		b, sum := pieceOf(p.layout, data, i)
		if err := p.WritePiece(i, b, sum, nil); errors.Is(err, ErrNoSpace) {
			return i
		} else if err != nil {
			t.Fatal(err)
		}
	}
	return p.Pieces()
}

func TestOversizedBlobsLeaveTheImagesAlone(t *testing.T) {
	for name, row := range map[string]struct {
		images, size int
		pin          bool
		unused       time.Duration
		stored, left int
	}{
		"an empty cache":         {images: 0, size: 11, stored: 10},
		"images in use":          {images: 8, size: 11, stored: 2, left: 8},
		"images of long ago":     {images: 8, size: 11, unused: wantedLead, stored: 5, left: 5},
		"too large beside a pin": {images: 8, size: 10, pin: true, stored: 2, left: 8},
		"it fits":                {images: 8, size: 10, stored: 10},
	} {
		t.Run(name, func(t *testing.T) {
			s, c := tenBlobs(t, row.images)
			if c.t = c.t.Add(row.unused); row.pin {
				mustPin(t, s, "pin", time.Time{}, digest.FromBytes(sample(1, kib)))
			}
			for i := range 3 {
				stored := readInRanges(t, s, sample(uint64(100+i), row.size*kib))
				if left := len(present(s, kib, 10)); stored != row.stored || left != row.left {
					t.Errorf("blob %d: %d pieces are stored, %d images left", i, stored, left)
				}
				c.tick()
			}
		})
	}
}

func TestOversizedPartialGoesFirstAfterARestart(t *testing.T) {
	s, _ := tenBlobs(t, 8)
	readInRanges(t, s, sample(100, 11*kib))
	s = s.reopened(t)
	commitBlob(t, s, sample(9, kib))
	wantSamples(t, s, 1, 2, 3, 4, 5, 6, 7, 8, 9)
}

func TestHeldBlobsAreNotEvicted(t *testing.T) {
	s, _ := tenBlobs(t, 10)
	hold := s.NewHold()
	hold.Add(digest.FromBytes(sample(1, kib)))
	commitBlob(t, s, sample(11, kib))
	wantSamples(t, s, 1, 3, 4, 5, 6, 7, 8, 9, 10, 11)
	hold.Release()
	commitBlob(t, s, sample(12, kib))
	wantSamples(t, s, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12)
}
