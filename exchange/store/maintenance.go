package store

import (
	"context"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

// syncExternalEvery is how often Run looks for changes of the external directory.
const syncExternalEvery = time.Minute

// settleEvery is how often Run looks for blobs to sync or to copy.
const settleEvery = 2 * time.Second

// Run does the store's background work until ctx is done: it deletes the files of evicted blobs,
// evicts blobs when other programs fill the disk, follows changes of the external directory, looks
// for damaged blobs, syncs postponed ones, and updates the index file. Call it once; it must have
// returned before Close.
func (s *Store) Run(ctx context.Context) error {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { s.deleteLeftovers(ctx) })
	work.Go(func() { s.settle(ctx) })
	work.Go(func() { s.watchDisk(ctx) })
	if s.external != nil {
		work.Go(func() { s.runBorrowing(ctx) })
	}
	if s.cfg.ScrubRate > 0 {
		work.Go(func() { s.scrub(ctx) })
	}
	tick := time.NewTicker(syncExternalEvery)
	defer tick.Stop()
	saveIndex := time.NewTicker(saveIndexEvery)
	defer saveIndex.Stop()
	s.saveIndex(manyChanges) // reading all blobs may have taken long
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			s.continueMigration()
			s.syncExternal(ctx)
			s.pinsDue.Store(true)
		case <-saveIndex.C:
			s.saveIndex(manyChanges)
			for _, e := range s.idleBlobs() {
				s.forgetChecks(e)
			}
		}
	}
}

// settle does those tasks of Run that may wait a long time for the disk.
func (s *Store) settle(ctx context.Context) {
	for sleep.For(ctx, settleEvery) {
		s.syncDue(ctx)
		s.reviewBorrowed(ctx)
		if s.external != nil && s.pinsDue.Swap(false) {
			s.copyPinned(ctx)
		}
	}
}
