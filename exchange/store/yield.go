package store

import (
	"context"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/sleep"
)

// The writes of other programs come before the cache. A client writes what it pulls, usually to the
// same disk, so the store takes a client's blob only if there is room for both copies. The store
// cannot know what else is written, for example when a runtime unpacks a layer. So Run watches the
// disk, and evicts blobs as it fills.

const (
	// fastestWriter is the highest rate at which other programs are assumed to write, in bytes per
	// second. Run looks at the disk again before such a writer could have filled it. The pause is
	// between minWatchPause and maxWatchPause.
	fastestWriter = 4 << 30
	minWatchPause = 10 * time.Millisecond
	maxWatchPause = 2 * time.Second
	// shrinkEvery is how often Run evicts blobs while there is no hurry. That is also time enough for a
	// file system such as ZFS to show the room of deleted files.
	shrinkEvery = time.Minute
)

// withClient adds to a demand the client's own copy of these bytes, if they are for a client.
func (s *Store) withClient(need demand, forClient bool) demand {
	if forClient && !s.cfg.OwnDisk {
		need.disk += need.cache
	}
	return need
}

// noteClient makes clientBytes count an entry that has just taken room. Store.mu must be held.
func (s *Store) noteClient(e *entry) {
	if e.forClient && !s.cfg.OwnDisk {
		s.forClients[e] = struct{}{}
	}
}

// clientBytes returns how many bytes clients may still write of the blobs that were begun for them
// and are in use. Store.mu must be held.
func (s *Store) clientBytes() (n int64) {
	for e := range s.forClients {
		if e.idle() || !e.forClient {
			delete(s.forClients, e)
		} else {
			n += e.room()
		}
	}
	return n
}

// FitsForClient is Fits for a blob of BeginForClient.
func (s *Store) FitsForClient(size int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.planEviction(s.withClient(newBlob(size), true))
	return err
}

// IsInTheWay reports whether blob d takes disk space that a client needs. That is so if blobs in
// use keep the disk from having Config.MinFree free, d could be evicted if it were not in use, and
// the client cannot write n more bytes. The call is very cheap while the store is within its
// limits.
func (s *Store) IsInTheWay(d digest.Digest, n int64) bool {
	if !s.exceeds.Load() || s.cfg.OwnDisk {
		return false
	}
	disk, err := s.diskSpace()
	if err != nil || disk.free >= min(disk.minFree, n) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[d]
	return e != nil && !e.external && e.room() > 0 && s.held[d] == 0 && !s.isPinned(d)
}

// watchDisk keeps the store within its limits until ctx is done. It evicts without delay only when
// less than half of Config.MinFree is free. A full cache leaves exactly Config.MinFree free, so
// without that margin the first layer that a client writes would evict the layers that it is about
// to read.
func (s *Store) watchDisk(ctx context.Context) {
	due := time.Now().Add(shrinkEvery)
	for {
		disk, err := s.diskSpace()
		if !time.Now().Before(due) || disk.free < disk.minFree/2 || s.exceeds.Load() {
			s.shrink()
			due = time.Now().Add(shrinkEvery)
		}
		pause := maxWatchPause
		if err == nil {
			pause = time.Duration(min(float64(disk.free)/fastestWriter*float64(time.Second), float64(pause)))
		}
		if !sleep.For(ctx, max(pause, minWatchPause)) {
			return
		}
	}
}

// Yield evicts blobs until another program can write n bytes to the disk and still leave
// Config.MinFree free. If there is not enough to evict, it evicts none and returns ErrNoSpace.
func (s *Store) Yield(n int64) (err error) {
	defer describe("make room on", "the disk", &err)
	if err := s.startOp(); err != nil {
		return err
	}
	defer s.ops.Done()
	return s.makeRoom(demand{cache: -1, disk: n})
}
