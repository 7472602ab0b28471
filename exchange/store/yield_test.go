package store

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
)

func TestYieldEvictsOnlyIfThatMakesRoom(t *testing.T) {
	s, _ := spoolStore(t, 0)
	commitBlob(t, s, sample(1, 30*kib))
	if err := s.Yield(100 * kib); !errors.Is(err, ErrNoSpace) || present(s, 30*kib, 1) == nil {
		t.Errorf("more than the disk has: %v", err)
	}
	if err := s.Yield(80 * kib); err != nil || present(s, 30*kib, 1) != nil {
		t.Errorf("more than is free: %v", err)
	}
}

func TestClientsBlobNeedsRoomForBothCopies(t *testing.T) {
	for name, row := range map[string]struct {
		ownDisk bool
		sizes   []int64 // in KiB, of blobs that arrive together; the disk has 90 for them
		taken   int
	}{
		"it fits twice":          {false, []int64{45}, 1},
		"it fits once":           {false, []int64{46}, 0},
		"not with the other":     {false, []int64{25, 21}, 1},
		"the disk is not shared": {true, []int64{45, 45}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := spoolStore(t, 0)
			s.cfg.OwnDisk = row.ownDisk
			for i, size := range row.sizes {
				_, err := s.BeginForClient(digest.FromBytes([]byte{byte(i)}), size*kib, kib, false)
				if errors.Is(err, ErrNoSpace) != (i >= row.taken) {
					t.Errorf("blob %d: %v", i, err)
				}
			}
		})
	}
}

// fillingDisk is a disk whose free space a test sets.
type fillingDisk struct {
	osDisk
	free atomic.Int64
}

func (d *fillingDisk) Free(string) (int64, int64, error) { return d.free.Load(), 100 << 20, nil }

// watchedStore runs a store with six samples of 10 KiB, of which the first is pinned. If freesAtOnce
// is false, the disk does not show the room of evicted blobs.
func watchedStore(t *testing.T, freesAtOnce bool) (*Store, *fillingDisk) {
	t.Helper()
	disk := &fillingDisk{}
	disk.free.Store(100 * kib)
	cfg := testConfig(t.TempDir())
	cfg.MinFree, cfg.FreeTarget = 20*kib, 35*kib
	s, err := open(cfg, disk)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 6 {
		commitBlob(t, s, sample(uint64(i+1), 10*kib))
		time.Sleep(time.Second)
	}
	mustPin(t, s, "pin", time.Time{}, digest.FromBytes(sample(1, 10*kib)))
	if freesAtOnce {
		s.OnEvict(func(digest.Digest) { disk.free.Add(10 * kib) })
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := errors.Join(<-done, s.Close()); err != nil {
			t.Error(err)
		}
	})
	return s, disk
}

func TestEvictsAsOthersFillTheDisk(t *testing.T) {
	type step struct {
		free int64 // KiB
		wait time.Duration
		want []int
	}
	for name, row := range map[string]struct {
		freesAtOnce bool
		steps       []step
	}{
		"up to the free target": {true, []step{
			{20, time.Second, []int{1, 2, 3, 4, 5, 6}},
			{19, shrinkEvery / 2, []int{1, 2, 3, 4, 5, 6}}, // a client may be about to read them
			{19, shrinkEvery / 2, []int{1, 4, 5, 6}},
		}},
		"at once if half of min-free is gone": {true, []step{
			{9, minWatchPause, []int{1, 5, 6}},
			{0, minWatchPause, []int{1}},
		}},
		"only once if the room shows late": {false, []step{
			{19, shrinkEvery + 10*time.Second, []int{1, 4, 5, 6}}, {39, shrinkEvery, []int{1, 4, 5, 6}},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, disk := watchedStore(t, row.freesAtOnce)
				for i, step := range row.steps {
					synctest.Wait()
					disk.free.Store(step.free * kib)
					time.Sleep(step.wait)
					synctest.Wait()
					if got := present(s, 10*kib, 6); !slices.Equal(got, step.want) {
						t.Fatalf("step %d: kept %v", i, got)
					}
				}
			})
		})
	}
}
