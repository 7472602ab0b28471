package store

import (
	"os"
	"time"

	"github.com/opencontainers/go-digest"
)

// class says why the store has a blob. It decides when the blob is evicted, what is evicted for it,
// and how much room all blobs of the class may take together.
type class uint8

const (
	classWanted    class = iota // pulled or preheated
	classCopied                 // copied by a seed, although no client of the seed asked for it
	classOversized              // a partial that can never be complete here
	classes                     // the number of classes
)

// wantedLead is how much longer than other blobs a wanted blob may stay unused. It has to be
// finite, because every cache fills up with wanted blobs in the end, and a seed could then copy
// nothing more.
const wantedLead = 7 * 24 * time.Hour

// rank returns the entry's place in the order of eviction: the earliest goes first. Store.mu must be
// held.
func (e *entry) rank() time.Time {
	if e.class == classWanted {
		return e.used.Add(wantedLead)
	}
	return e.used
}

// mayEvict reports whether e may be evicted for a new blob of class c. A new blob never displaces a
// blob that comes after it in the order of eviction. Store.mu must be held.
func (c class) mayEvict(e *entry, now time.Time) bool {
	return c == classWanted || e.class != classWanted || !e.rank().After(now)
}

// classExcess returns by how many bytes a demand exceeds the limit of its class. Copies may take half
// of the store. Oversized partials may take half too, or all room that no other blob takes. Store.mu
// must be held.
func (s *Store) classExcess(need demand, disk diskSpace) int64 {
	if need.class == classWanted {
		return 0
	}
	most, taken := s.mostOnDisk(disk), s.classBytes[need.class]
	if s.cfg.Capacity > 0 {
		most = min(most, s.cfg.Capacity)
	}
	limit := most / 2
	if need.class == classOversized {
		limit = max(limit, most-(s.bytes-taken))
	}
	return taken + need.cache - limit
}

// classify returns the class of a partial that is begun, or found by Open. pinned is the result of
// pinnedRoom. Store.mu must be held.
func (s *Store) classify(e *entry, disk diskSpace, pinned int64) class {
	switch {
	case s.isPinned(e.digest):
		return classWanted
	case s.copying[e.digest] > 0 && !e.forClient:
		return classCopied
	}
	whole := s.withClient(newBlob(e.layout.size), e.forClient)
	if whole.disk > s.mostOnDisk(disk)-pinned || s.cfg.Capacity > 0 && whole.cache > s.cfg.Capacity-pinned {
		return classOversized
	}
	return classWanted
}

// pinnedRoom returns the room that pinned blobs take. Store.mu must be held.
func (s *Store) pinnedRoom() (room int64) {
	now := s.now()
	for d := range s.pins.until {
		if e := s.entries[d]; e != nil && !e.external && s.pins.holds(d, now) {
			room += e.room()
		}
	}
	return room
}

// setClass changes the class of an entry of s.entries. Store.mu must be held.
func (s *Store) setClass(e *entry, c class) {
	if c == e.class {
		return
	}
	if !e.external {
		s.classBytes[e.class] -= e.room()
		s.classBytes[c] += e.room()
	}
	if e.class, e.inIndex = c, false; c != classWanted {
		s.byUse.moveUp(e)
	}
}

// ExpectCopy marks a blob as a copy that no client has asked for, if it is begun before done is
// called. Copies are evicted before blobs that were pulled or preheated.
func (s *Store) ExpectCopy(d digest.Digest) (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.copying[d]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.copying.remove(d)
	}
}

// Want notes that somebody on this node has asked for a blob. If that is a copy (ExpectCopy), it
// counts as pulled from now on.
func (s *Store) Want(d digest.Digest) {
	s.mu.Lock()
	delete(s.copying, d)
	e := s.entries[d]
	copied := !s.closed && e != nil && e.class == classCopied
	if copied {
		s.setClass(e, classWanted)
		s.markSidecar(e)
	}
	s.mu.Unlock()
	if copied {
		s.uses.add(d, s.now()) // so that Open does not take the class from an older index file
	}
}

// classOfSidecar returns the class of a complete blob whose sidecar has this mode: see markSidecar.
func classOfSidecar(mode os.FileMode) class {
	if mode&wantedMark == 0 {
		return classCopied
	}
	return classWanted
}
