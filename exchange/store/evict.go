package store

import (
	"context"
	"fmt"
	"time"

	"github.com/opencontainers/go-digest"
)

// eviction is a plan to make room.
type eviction struct {
	victims []*entry
	urgent  int64 // bytes that must have left the disk before the new blob is written
}

// planEviction returns the entries that have to be evicted before there is room for need. It
// returns none if there is room already, and otherwise enough to reach Config.LowWater and
// Config.FreeTarget. It returns ErrNoSpace if evicting all that the class of need may evict is not
// enough. If need is zero, the plan then still lists all those entries. Store.mu must be held.
func (s *Store) planEviction(need demand) (plan eviction, err error) {
	disk, err := s.diskSpace()
	if err != nil {
		return plan, err
	}
	refusal := ErrNoSpace
	if need.class == classCopied {
		refusal = ErrNoSpareRoom
	}
	over, above := s.excessBytes(need, disk)
	plan.urgent = over
	freed := s.leftovers.bytes
	if over-freed > s.bytes && need != (demand{}) {
		return plan, fmt.Errorf("%w: %d bytes short even after evicting everything", refusal, over-freed-s.bytes)
	}
	if excess := s.classExcess(need, disk); excess > 0 {
		own := s.addVictims(&plan, need.class, excess, func(e *entry) bool { return e.class == need.class })
		if own < excess {
			return plan, fmt.Errorf("%w: copies and oversized blobs get only half of the cache", refusal)
		}
		freed += own
	}
	if over > freed {
		chosen := make(map[*entry]bool)
		for _, e := range plan.victims {
			chosen[e] = true
		}
		freed += s.addVictims(&plan, need.class, above-freed, func(e *entry) bool { return !chosen[e] })
	}
	if over > freed {
		return plan, fmt.Errorf("%w: %d bytes short even after evicting all blobs that may be evicted for it", refusal, over-freed)
	}
	return plan, nil
}

// addVictims adds to a plan the first entries that match and may be evicted for class c, until they
// have n bytes. It returns how many bytes they have. Store.mu must be held.
func (s *Store) addVictims(plan *eviction, c class, n int64, match func(*entry) bool) (room int64) {
	now := s.now()
	for e := range s.evictable() {
		if room >= n || !c.mayEvict(e, now) {
			break
		}
		if match(e) {
			plan.victims = append(plan.victims, e)
			room += e.room()
		}
	}
	return room
}

// evict removes the victims from s.entries. It moves files of plan.urgent bytes to trash/ at once.
// It leaves the other files to Run, so that a pull does not wait for their deletion. Store.mu must
// be held.
func (s *Store) evict(plan eviction, out *removal) {
	now := s.now()
	for _, e := range plan.victims {
		s.evictions.count(e.room(), now.Sub(e.used))
		s.forgetEntry(e, out)
		s.leftovers.add(e)
	}
	for len(s.leftovers.entries) > 0 && (plan.urgent > 0 || s.leftovers.wake == nil) {
		plan.urgent -= s.trashLeftover(s.leftovers.any(), out)
	}
	if len(s.leftovers.entries) > 0 {
		select {
		case s.leftovers.wake <- struct{}{}:
		default:
		}
	}
}

func logEviction(e *entry) {
	log.Infow("blob evicted", "blob", e.digest, "bytes", e.room(), "complete", e.state == stateComplete)
}

// leftovers has the evicted blobs whose files have not been deleted yet. If the store closes before
// they are, the next Open finds them as stored blobs again. Store.mu guards it.
type leftovers struct {
	entries map[digest.Digest]*entry
	bytes   int64
	wake    chan struct{} // signals new entries to Run; nil unless that runs
}

func (l *leftovers) add(e *entry) {
	l.entries[e.digest] = e
	l.bytes += e.room()
}

// any returns one of the entries, nil if there is none.
func (l *leftovers) any() *entry {
	for _, e := range l.entries {
		return e
	}
	return nil
}

// trashLeftover moves the files of a leftover to trash/, and returns its size. Store.mu must be
// held.
func (s *Store) trashLeftover(e *entry, out *removal) int64 {
	delete(s.leftovers.entries, e.digest)
	s.leftovers.bytes -= e.room()
	logEviction(e)
	s.removeFiles(e, out)
	return e.room()
}

// deleteLeftovers deletes the files of evicted blobs until ctx is done.
func (s *Store) deleteLeftovers(ctx context.Context) {
	wake := make(chan struct{}, 1)
	setWake := func(ch chan struct{}) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.leftovers.wake = ch
	}
	setWake(wake)
	defer setWake(nil)
	for ctx.Err() == nil {
		if s.deleteLeftover() {
			continue
		}
		select {
		case <-wake:
		case <-ctx.Done():
		}
	}
}

// deleteLeftover deletes the files of one leftover, and returns false if there is none.
func (s *Store) deleteLeftover() bool {
	var out removal
	s.roomMu.Lock() // held until the disk really has the room that the store counts as free
	defer s.roomMu.Unlock()
	defer s.deleteFiles(&out)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.leftovers.any()
	if e != nil {
		s.trashLeftover(e, &out)
	}
	return e != nil
}

// EvictionAges are the upper bounds of the age buckets in which Evictions counts blobs.
var EvictionAges = [...]time.Duration{10 * time.Minute, time.Hour, 6 * time.Hour, 24 * time.Hour, 7 * 24 * time.Hour, 30 * 24 * time.Hour}

// Evictions counts the blobs, complete or not, that were evicted since Open. The age of one
// is the time since its last use.
type Evictions struct {
	Blobs      int64
	Bytes      int64
	AgeSeconds float64                  // the sum of all their ages
	UpToAge    [len(EvictionAges)]int64 // blobs of at most that age
}

func (c *Evictions) count(size int64, age time.Duration) {
	c.Blobs++
	c.Bytes += size
	c.AgeSeconds += max(age, 0).Seconds()
	for i, limit := range EvictionAges {
		if age <= limit {
			c.UpToAge[i]++
		}
	}
}

// Evictions returns what was evicted since Open.
func (s *Store) Evictions() Evictions {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.evictions
}
