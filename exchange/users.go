package exchange

import (
	"cmp"
	"slices"
	"sync"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// users tracks the handles, readers and uploads that keep a pull and its files open.
type users struct {
	mu         sync.Mutex // guards the fields below
	refs       int        // handles, uploads under way, and the pull itself until it has finished
	clients    int        // handles that will be read, as opposed to those of Fetch and Prefetch
	prefetches int        // handles of Prefetch
	needed     bool       // there is or was a handle that is not of Prefetch
	forClient  bool       // there is or was a handle of a client, or of a prefetch for one
	forDisk    bool       // there is or was a handle of Fetch
	parts      []part     // of the handles that want only these bytes, ordered by offset
	readers    int
	lastID     uint64      // the last number given to a reader
	priority   swarm.Class // the highest that a client asked for
	closed     bool        // takes no clients any more: those that come now need another pull
}

// part is the bytes of a blob from off up to end.
type part struct{ off, end int64 }

// join adds the handle of a client, and returns a number for its placeholder reader. ok is false if
// the pull takes no clients any more.
func (u *users) join(w demand) (reader uint64, ok bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed || u.refs == 0 {
		return 0, false
	}
	u.refs++
	u.lastID++
	if w.purpose == toRead {
		u.clients++
	}
	if w.purpose == toPrefetch {
		u.prefetches++
	} else {
		u.needed = true
	}
	if w.purpose == toStore && w.Kind != fetch.Manifest {
		u.forDisk = true
	} else {
		u.forClient = true
	}
	if w.isSparse() {
		i, _ := slices.BinarySearchFunc(u.parts, w.part().off, func(p part, off int64) int { return cmp.Compare(p.off, off) })
		u.parts = slices.Insert(u.parts, i, w.part())
	}
	u.priority = max(u.priority, w.class())
	return u.lastID, true
}

// leave is called when a client closes its handle, before pull.release.
func (u *users) leave(w demand) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if w.purpose == toRead {
		u.clients--
	}
	if w.purpose == toPrefetch {
		u.prefetches--
	}
	if i := slices.Index(u.parts, w.part()); w.isSparse() && i >= 0 {
		u.parts = slices.Delete(u.parts, i, i+1)
	}
}

// partsCover reports whether the parts that are wanted now add up to a whole blob of size bytes.
func (u *users) partsCover(size int64) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	var end int64
	for _, p := range u.parts {
		if p.off > end {
			break
		}
		end = max(end, p.end)
	}
	return size > 0 && end >= size
}

// onlyPrefetched reports whether prefetches want the blob, and no other caller on this node has
// asked for it.
func (u *users) onlyPrefetched() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.prefetches > 0 && !u.needed
}

// onlyCached reports whether the store's copy is only a by-product of a client's pull.
func (u *users) onlyCached() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.forClient && !u.forDisk
}

// noneLeft reports whether no client and no prefetch has a handle.
func (u *users) noneLeft() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.clients == 0 && u.prefetches == 0
}

// addReader adds a reader and returns its number.
func (u *users) addReader() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.readers++
	u.lastID++
	return u.lastID
}

func (u *users) removeReader() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.readers--
}

// retain keeps the pull's files open until pull.release. It returns false if they are closed.
func (u *users) retain() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.refs > 0 {
		u.refs++
	}
	return u.refs > 0
}

// release undoes join or retain. last is true if nobody is left.
func (u *users) release() (last bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.refs--
	return u.refs == 0
}

// close makes clients that come from now on start another pull.
func (u *users) close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.closed = true
}

// closeUnread does what close does, unless a client reads the blob: then it returns false.
func (u *users) closeUnread() bool { return u.closeIf(func() bool { return u.clients == 0 }) }

// closeUnused does what close does, unless anybody uses the pull: then it returns false.
func (u *users) closeUnused() bool { return u.closeIf(func() bool { return u.refs == 1 }) }

// closePrefetched does what close does, but only if onlyPrefetched is true.
func (u *users) closePrefetched() bool {
	return u.closeIf(func() bool { return u.prefetches > 0 && !u.needed })
}

func (u *users) closeIf(unneeded func() bool) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !unneeded() {
		return false
	}
	u.closed = true
	return true
}

// class returns swarm.Foreground if a client waits for the blob, else swarm.Background.
func (u *users) class() swarm.Class {
	_, c := u.status()
	return c
}

func (u *users) status() (readers int, c swarm.Class) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.readers, u.priority
}
