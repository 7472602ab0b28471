package store

import (
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
)

// putMany stores the samples from one number up to another, each of one piece.
func putMany(t *testing.T, s *Store, from, to int) (names []digest.Digest) {
	t.Helper()
	for i := from; i < to; i++ {
		data := sample(uint64(i), smallPieces)
		names = append(names, digest.FromBytes(data))
		if err := s.Put(digest.FromBytes(data), "", data); err != nil {
			t.Fatal(err)
		}
	}
	return names
}

// The call that evicts deletes only the files that it needs room for. A blob that is stored again
// before its old files are deleted stays whole.
func TestEvictionLeavesMostFilesToRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := tempStore(t, func(c *Config) { c.Capacity, c.LowWater = 40*smallPieces, 20*smallPieces })
		onDisk := func() int { return len(filesUnder(t, s.paths.blobs(digest.SHA256))) / 2 }
		putMany(t, s, 0, 21)
		time.Sleep(2 * time.Hour)
		putMany(t, s, 21, 40)
		s.leftovers.wake = make(chan struct{}, 1) // as if Run were busy
		putMany(t, s, 40, 41)
		if u := s.Usage(); u.Blobs != 20 || onDisk() != 40 {
			t.Errorf("%d blobs, %d on disk, want 20 and 40", u.Blobs, onDisk())
		}
		putMany(t, s, 0, 10)
		if u := s.Usage(); u.Blobs != 30 || onDisk() > 40 {
			t.Errorf("%d blobs, %d on disk, want 30 and at most 40", u.Blobs, onDisk())
		}
		s.startRun(t)
		synctest.Wait()
		if onDisk() != 30 {
			t.Errorf("%d blobs on disk after Run, want 30", onDisk())
		}
		for i := range 10 {
			mustRead(t, s, sample(uint64(i), smallPieces))
		}
		want := Evictions{Blobs: 21, Bytes: 21 * smallPieces, AgeSeconds: 21 * 7200, UpToAge: [...]int64{0, 0, 21, 21, 21, 21}}
		if got := s.Evictions(); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// Pinned blobs leave the queue, so that evictions do not pass them again and again. They come back
// when their pin ends.
func TestPinnedBlobsWaitOutsideTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := tempStore(t, func(c *Config) { c.Capacity = 12 * smallPieces })
		old := putMany(t, s, 0, 10)
		mustPin(t, s, "for ever", time.Time{}, old[:5]...)
		mustPin(t, s, "for an hour", time.Now().Add(time.Hour), old[5:]...)
		kept := func() int {
			return len(slices.DeleteFunc(s.List(), func(i Info) bool { return !slices.Contains(old, i.Digest) }))
		}
		time.Sleep(time.Minute)
		putMany(t, s, 10, 20)
		if kept() != 10 || len(s.byUse.heap) > 4 {
			t.Errorf("%d pinned blobs kept, %d in the queue", kept(), len(s.byUse.heap))
		}
		time.Sleep(time.Hour)
		if putMany(t, s, 20, 25); kept() != 5 {
			t.Errorf("%d old blobs kept after a pin has expired, want 5", kept())
		}
		if err := s.Unpin("for ever"); err != nil {
			t.Fatal(err)
		}
		if putMany(t, s, 25, 30); kept() != 0 {
			t.Errorf("%d old blobs kept without pins", kept())
		}
	})
}

// A restart does not make the scrubber read blobs before their week is over. The hashes that it has
// read do not stay in memory.
func TestScrubRemembersOverRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openScrubbed(t, 2)
		for i := range 2 { // the time of the files is not that of the bubble
			mustRead(t, s, sample(uint64(i), 10*smallPieces))
		}
		s.noteScrubbed(s.entries[s.dueForScrub()[0]])
		s = s.reopened(t)
		s.startRun(t)
		time.Sleep(keepHashesFor + time.Hour)
		if got := s.Scrub(); got.Blobs != 1 || got.Due != 0 {
			t.Errorf("after the restart: %+v", got)
		}
		for _, e := range s.idleBlobs() {
			e.load.Lock()
			if e.checks != nil {
				t.Error("the hashes of an unused blob are in memory")
			}
			e.load.Unlock()
		}
		time.Sleep(scrubEvery - keepHashesFor)
		if got := s.Scrub(); got.Blobs != 3 {
			t.Errorf("after a week: %+v", got)
		}
	})
}

// indexWrites counts how often the index file is replaced.
type indexWrites struct {
	osDisk
	n atomic.Int64
}

func (d *indexWrites) Rename(from, to string) error {
	if filepath.Base(to) == "index" {
		d.n.Add(1)
	}
	return d.osDisk.Rename(from, to)
}

func TestIndexIsWrittenAfterManyChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := new(indexWrites)
		s, err := open(testConfig(t.TempDir()), disk)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Close() })
		s.startRun(t)
		for _, step := range []struct {
			name   string
			do     func()
			wait   time.Duration
			writes int64
		}{
			{"50 new blobs", func() { putMany(t, s, 0, 50) }, time.Hour, 1},
			{"one is used", func() { mustRead(t, s, sample(0, smallPieces)) }, time.Hour, 0},
			{"much later", func() {}, indexMaxAge, 1},
			{"nothing happens", func() {}, 2 * indexMaxAge, 0},
			{"5 new blobs", func() { putMany(t, s, 50, 55) }, time.Hour, 1},
		} {
			step.do()
			time.Sleep(step.wait)
			if got := disk.n.Swap(0); got != step.writes {
				t.Errorf("%s: %d writes, want %d", step.name, got, step.writes)
			}
		}
	})
}

// The index of earlier releases has no times of checks. It is used all the same.
func TestIndexOfEarlierRelease(t *testing.T) {
	s := tempStore(t)
	d := putMany(t, s, 0, 1)[0]
	s.kill()
	text := `[{"digest":"` + d.String() + `","size":1024,"piece_size":1024,"used":"2020-01-02T03:04:05Z"}]`
	if err := os.WriteFile(s.paths.index(), withChecksum([]byte(text)), 0o600); err != nil {
		t.Fatal(err)
	}
	s = openStore(t, s.cfg)
	if i, err := s.Stat(d); err != nil || i.Used.Year() != 2020 || s.Scrub().Due != 1 {
		t.Errorf("%+v, %v, %+v", i, err, s.Scrub())
	}
}

// Pins survive the deletion of the store's directory, also those that an earlier release has made.
func TestPinsSurviveDeletedCache(t *testing.T) {
	s := tempStore(t)
	mustPin(t, s, "of an earlier release", time.Time{}, digest.FromString("a"))
	s.cfg.PinsCopy = filepath.Join(t.TempDir(), "pins")
	s = s.reopened(t)
	for _, step := range []struct {
		name string
		do   func() error
		want int
	}{
		{"after the upgrade", func() error { return nil }, 1},
		{"a new pin", func() error { return s.Pin(Pin{Name: "new"}) }, 2},
		{"one removed", func() error { return s.Unpin("new") }, 1},
	} {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		s.Close()
		if err := os.RemoveAll(s.cfg.Dir); err != nil {
			t.Fatal(err)
		}
		if s = openStore(t, s.cfg); len(s.Pins()) != step.want {
			t.Errorf("%s: pins %v, want %d", step.name, s.Pins(), step.want)
		}
	}
}
