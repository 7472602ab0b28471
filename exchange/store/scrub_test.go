package store

import (
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
)

// openScrubbed opens a store that has n blobs of ten pieces from an earlier run, so that all of
// them are due to be checked. The scrubber takes ten seconds of virtual time for each. Call it
// within a synctest bubble.
func openScrubbed(t *testing.T, n int) *Store {
	cfg := testConfig(t.TempDir())
	s := openStore(t, cfg)
	for i := range n {
		commitBlob(t, s, sample(uint64(i), 10*smallPieces))
	}
	s.Close()
	cfg.ScrubRate = smallPieces
	return openStore(t, cfg)
}

// startRun runs Run in the background until the end of the test.
func (s *Store) startRun(t *testing.T) {
	done := make(chan error)
	go func() { done <- s.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestScrub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openScrubbed(t, 3)
		bad := sample(1, 10*smallPieces)
		var evicted []digest.Digest
		s.OnEvict(func(d digest.Digest) { evicted = append(evicted, d) })
		damageByte(t, s.paths.blob(digest.FromBytes(bad)), 9*smallPieces, true)
		if got := s.Scrub(); got.Due != 3 || got.Blobs != 0 {
			t.Errorf("before: %+v", got)
		}
		used, err := s.Stat(digest.FromBytes(sample(0, 10*smallPieces)))
		if err != nil {
			t.Fatal(err)
		}
		s.startRun(t)
		time.Sleep(5 * time.Second)
		if got := s.Scrub(); got.Bytes < 4*smallPieces || got.Bytes > bufSize+6*smallPieces {
			t.Errorf("after 5 s: %+v", got)
		}
		time.Sleep(time.Hour)
		if got := s.Scrub(); got.Due != 0 || got.Blobs != 2 || got.Corrupt != 1 || got.Oldest > 2*time.Hour {
			t.Errorf("after an hour: %+v", got)
		}
		if !slices.Equal(evicted, []digest.Digest{digest.FromBytes(bad)}) {
			t.Errorf("evicted: %v", evicted)
		}
		if i, err := s.Stat(used.Digest); err != nil || !i.Used.Equal(used.Used) || i.InUse {
			t.Errorf("scrubbing counts as use: %+v, %v", i, err)
		}
		before := s.Scrub().Bytes
		time.Sleep(scrubEvery - 2*time.Hour)
		if got := s.Scrub().Bytes; got != before {
			t.Errorf("%d bytes hashed before they were due", got-before)
		}
		time.Sleep(3 * time.Hour)
		if got := s.Scrub(); got.Blobs != 4 || got.Bytes != before+20*smallPieces {
			t.Errorf("after a week: %+v", got)
		}
	})
}

func TestScrubPaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openScrubbed(t, 2)
		s.PauseScrub(true)
		s.startRun(t)
		time.Sleep(time.Hour)
		if got := s.Scrub(); got.Bytes != 0 || !got.Paused || got.Due != 2 {
			t.Errorf("paused: %+v", got)
		}
		s.PauseScrub(false)
		time.Sleep(time.Hour)
		if got := s.Scrub(); got.Blobs != 2 || got.Paused {
			t.Errorf("after the pause: %+v", got)
		}
	})
}

func TestScrubbedBlobIsEvictedInItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t.TempDir())
		s := openStore(t, cfg)
		commitBlob(t, s, sample(1, 2*bufSize)) // more than the scrubber reads at once
		s.Close()
		cfg.ScrubRate = smallPieces
		s = openStore(t, cfg)
		s.startRun(t)
		time.Sleep(2 * time.Second)
		if got := s.Scrub(); got.Bytes == 0 || got.Blobs != 0 {
			t.Fatalf("the scrubber is not in the middle of the blob: %+v", got)
		}
		s.mu.Lock()
		candidates := slices.Collect(s.evictable())
		s.mu.Unlock()
		if len(candidates) != 1 {
			t.Fatalf("%d blobs may be evicted, want 1", len(candidates))
		}
		if err := s.Delete(candidates[0].digest); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		if got := s.Scrub(); got.Bytes >= 2*bufSize || got.Blobs != 0 || got.Corrupt != 0 {
			t.Errorf("the scrubber went on with a deleted blob: %+v", got)
		}
	})
}

// The scrubber skips blobs that are being read, but not pinned ones.
func TestScrubSkipsBlobsInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openScrubbed(t, 2)
		d := digest.FromBytes(sample(0, 10*smallPieces))
		mustPin(t, s, "pin", time.Time{}, d)
		b, err := s.Get(digest.FromBytes(sample(1, 10*smallPieces)))
		if err != nil {
			t.Fatal(err)
		}
		s.startRun(t)
		time.Sleep(time.Hour)
		if got := s.Scrub(); got.Blobs != 1 || got.Due != 1 {
			t.Errorf("while one is read: %+v", got)
		}
		b.Close()
		time.Sleep(time.Hour)
		if got := s.Scrub(); got.Blobs != 2 || got.Due != 0 {
			t.Errorf("after that: %+v", got)
		}
	})
}

// The scrubber treats a blob whose file was cut short as damaged.
func TestScrubShortFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openScrubbed(t, 1)
		d := digest.FromBytes(sample(0, 10*smallPieces))
		s.startRun(t)
		if err := os.Truncate(s.paths.blob(d), 5*smallPieces); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		if _, err := s.Get(d); !errors.Is(err, ErrNotFound) {
			t.Errorf("get: %v", err)
		}
	})
}
