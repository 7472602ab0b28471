package store

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/opencontainers/go-digest"
)

// demand is how much room something needs.
type demand struct {
	cache int64 // bytes of Config.Capacity; negative: it may be exceeded
	disk  int64 // bytes that are still to be written to the disk
	class class
}

// newBlob returns what a blob of size bytes needs that is not on the disk yet.
func newBlob(size int64) demand { return demand{cache: size, disk: size} }

// demandFor returns what a partial needs for n more bytes. That includes the room that clients need
// on the disk. Store.mu must be held.
func (s *Store) demandFor(e *entry, n int64) demand {
	need := s.withClient(demand{cache: n, disk: n, class: e.class}, e.forClient)
	need.disk += s.clientBytes()
	return need
}

// startWrite begins a call that stores a blob of size bytes: see startOp.
func (s *Store) startWrite(d digest.Digest, size, pieceSize int64) (pieceLayout, error) {
	if err := checkDigest(d); err != nil {
		return pieceLayout{}, err
	}
	l, err := newLayout(size, pieceSize)
	if err != nil {
		return l, err
	}
	return l, s.startOp()
}

// create reserves room for a new blob, adds its entry, and calls makeFiles, which has exclusive use
// of the entry and its files. It replaces a closed partial of the same blob. It returns ErrComplete
// if the store has the blob, and ErrInUse if another call is writing it. need is called with
// Store.mu held.
func (s *Store) create(e *entry, need func() demand, makeFiles func() error) error {
	var out removal
	defer s.notifyEvicted(&out)
	s.roomMu.Lock()
	defer s.roomMu.Unlock()
	if err := s.restoreDirs(e.digest); err != nil {
		return noSpace(err)
	}
	err := s.reserve(e, need, &out)
	s.deleteFiles(&out)
	if err != nil {
		return err
	}
	if err := makeFiles(); err != nil {
		s.discardEntry(e)
		return noSpace(err)
	}
	return nil
}

// reserve makes room for e and adds it to s.entries. Store.roomMu must be held until the files
// of e have their blocks. The caller deletes the files in out at once, and calls notifyEvicted
// after it has released roomMu.
func (s *Store) reserve(e *entry, need func() demand, out *removal) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.vacate(e.digest, out); err != nil {
		return err
	}
	plan, err := s.planEviction(need())
	if err != nil {
		return err
	}
	s.evict(plan, out)
	s.addEntry(e)
	s.count(e, e.room())
	s.noteClient(e)
	return nil
}

// grow gives an open partial room for n more bytes, or for as many as it lacks if that is less. It
// then calls the function then, which may reserve disk blocks for them. If no blocks are reserved,
// the store treats that much free space as taken until the bytes are written, so that no other blob
// gets it.
func (s *Store) grow(e *entry, n int64, then func() error) error {
	var out removal
	defer s.notifyEvicted(&out)
	s.roomMu.Lock()
	defer s.roomMu.Unlock()
	err := s.addRoom(e, n, &out)
	s.deleteFiles(&out)
	if err != nil {
		return err
	}
	return noSpace(then())
}

func (s *Store) addRoom(e *entry, n int64, out *removal) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n = min(n, e.spared); n == 0 {
		return nil
	}
	plan, err := s.planEviction(s.demandFor(e, n))
	if err != nil {
		return err
	}
	s.evict(plan, out)
	s.setRoom(e, e.room()+n)
	s.noteClient(e)
	s.setUnallocated(e, e.unallocated+n)
	return nil
}

// count adds n bytes of an entry to the room that is taken. Store.mu must be held.
func (s *Store) count(e *entry, n int64) {
	s.bytes += n
	s.classBytes[e.class] += n
}

// setRoom changes how much room an entry of s.entries takes. Store.mu must be held.
func (s *Store) setRoom(e *entry, room int64) {
	s.count(e, room-e.room())
	e.spared = e.layout.size - room
}

// setUnallocated notes that n bytes of an entry's room have no disk blocks. Store.mu must be held.
func (s *Store) setUnallocated(e *entry, n int64) {
	s.unallocated += n - e.unallocated
	e.unallocated = n
}

// vacate removes the closed partial or the leftover of d, if there is one. It returns ErrComplete
// if the store has the whole blob, and ErrInUse if somebody is writing it. Store.mu must be held.
func (s *Store) vacate(d digest.Digest, out *removal) error {
	if e := s.leftovers.entries[d]; e != nil {
		s.trashLeftover(e, out)
	}
	switch e := s.entries[d]; {
	case e == nil:
	case e.state == stateComplete:
		return ErrComplete
	case e.state != stateResumable:
		return ErrInUse
	default:
		s.removeEntry(e, out)
	}
	return nil
}

// allocate extends the data file to its full length and reserves disk blocks for it, so that a disk
// that fills up later does not fail the pull. missing is how many bytes are not written yet.
func (s *Store) allocate(e *entry, data file, missing int64) error {
	reserved, err := data.Allocate(e.layout.size)
	if err != nil {
		return err
	}
	if reserved {
		missing = 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setUnallocated(e, missing)
	return nil
}

// noteAllocated records that n more bytes of e have been written and so have disk blocks. The
// store then stops treating n bytes of free space as taken.
func (s *Store) noteAllocated(e *entry, n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setUnallocated(e, max(e.unallocated-n, 0))
}

// Space returns the free bytes of the disk, and how many of them the store leaves to other programs.
func (s *Store) Space() (free, reserved int64, err error) {
	free, total, err := s.disk.Free(filepath.Dir(s.paths.root))
	return free, s.cfg.Reserved(total), err
}

// Fits returns nil if the store can make room for a blob of size bytes, else the reason.
func (s *Store) Fits(size int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.planEviction(newBlob(size))
	return err
}

// diskSpace is the state of the disk, in bytes.
type diskSpace struct{ free, minFree int64 }

func (s *Store) diskSpace() (diskSpace, error) {
	free, total, err := s.disk.Free(s.paths.root)
	if errors.Is(err, fs.ErrNotExist) { // the disk was too full for Open to create the directory
		free, total, err = s.disk.Free(filepath.Dir(s.paths.root))
	}
	return diskSpace{free, s.cfg.Reserved(total)}, err
}

// mostOnDisk returns how many bytes of blobs the disk could take if the store were empty. Store.mu
// must be held.
func (s *Store) mostOnDisk(disk diskSpace) int64 {
	return s.bytes + s.leftovers.bytes - s.unallocated + disk.free - disk.minFree
}

// excessBytes returns how many bytes have to be evicted before need fits the capacity and the disk
// (over), and how many to reach Config.LowWater and Config.FreeTarget as well (above).
// Leftovers count as not evicted yet.
func (s *Store) excessBytes(need demand, disk diskSpace) (over, above int64) {
	if s.cfg.Capacity > 0 && need.cache >= 0 {
		taken := s.bytes + s.leftovers.bytes
		if over = taken + need.cache - s.cfg.Capacity; over > 0 {
			above = taken + need.cache - s.cfg.LowWater
		}
	}
	if short := need.disk + s.unallocated + disk.minFree - disk.free; short > 0 {
		over = max(over, short)
		above = max(above, short+max(s.cfg.FreeTarget-disk.minFree, 0))
	}
	return over, above
}

// makeRoom evicts blobs until there is room for need. If there is not enough to evict, it evicts
// none and returns ErrNoSpace. Without a need it evicts what it can until the store is within its
// limits.
func (s *Store) makeRoom(need demand) error {
	var out removal
	defer s.notifyEvicted(&out)
	s.roomMu.Lock()
	defer s.roomMu.Unlock()
	defer s.deleteFiles(&out)
	s.mu.Lock()
	defer s.mu.Unlock()
	plan, err := s.planEviction(need)
	if err == nil || need == (demand{}) {
		s.evict(plan, &out)
	}
	return err
}

// shrink evicts blobs until the store is within its limits again. It may exceed them because the
// capacity was lowered or because other programs have filled the disk.
func (s *Store) shrink() {
	err := s.makeRoom(demand{})
	if before := s.exceeds.Swap(err != nil); err != nil && !before {
		log.Warnw("store exceeds its limits: the disk has no room for blobs, or all that remain are in use or pinned", "err", err)
	}
}
