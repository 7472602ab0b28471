package store

import (
	"cmp"
	"container/heap"
	"iter"
	"slices"
	"time"

	"github.com/meshd-project/meshd/internal/blobid"
)

// useQueue has the entries in the order of their rank (class.go), so that an eviction costs the
// same however many blobs there are. The queue is not updated when an entry is used or removed. It
// notices such a change when the entry reaches the front. Store.mu guards it.
type useQueue struct {
	heap useHeap
	// pinned has the entries that were pinned when they reached the front. They wait here, so that
	// evictions need not skip them again and again.
	pinned    []*entry
	firstFree time.Time // when the first of their pins expires; zero: never
}

// queued is an entry with its rank as the queue knows it.
type queued struct {
	e    *entry
	rank time.Time
}

func (a queued) compare(b queued) int {
	return cmp.Or(a.rank.Compare(b.rank), cmp.Compare(a.e.digest, b.e.digest))
}

// useHeap implements heap.Interface.
type useHeap []queued

func (h *useHeap) Len() int           { return len(*h) }
func (h *useHeap) Less(i, j int) bool { return (*h)[i].compare((*h)[j]) < 0 }
func (h *useHeap) Swap(i, j int)      { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *useHeap) Push(x any)         { *h = append(*h, x.(queued)) }

func (h *useHeap) Pop() any {
	last := len(*h) - 1
	q := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return q
}

func (q *useQueue) push(entries ...*entry) {
	for _, e := range entries {
		heap.Push(&q.heap, queued{e, e.rank()})
	}
}

// requeue makes sure that the queue has an entry exactly once.
func (q *useQueue) requeue(e *entry) {
	if !slices.Contains(q.pinned, e) && !slices.ContainsFunc(q.heap, func(q queued) bool { return q.e == e }) {
		q.push(e)
	}
}

// moveUp tells the queue that the rank of an entry has become earlier.
func (q *useQueue) moveUp(e *entry) {
	if i := slices.IndexFunc(q.heap, func(q queued) bool { return q.e == e }); i >= 0 {
		q.heap[i].rank = e.rank()
		heap.Fix(&q.heap, i)
	}
}

// listEntry adds an entry to s.entries. Store.mu must be held.
func (s *Store) listEntry(e *entry) {
	s.entries[e.digest] = e
	s.names[blobid.Of(e.digest)] = e.digest
}

// addEntry adds an entry to s.entries and to the queue. Store.mu must be held.
func (s *Store) addEntry(e *entry) {
	s.listEntry(e)
	q := &s.byUse
	if len(q.heap) > len(s.entries)*5/4+64 {
		q.heap = slices.DeleteFunc(q.heap, func(q queued) bool { return s.entries[q.e.digest] != q.e })
		heap.Init(&q.heap)
	}
	q.push(e)
}

// requeueUnpinned puts the entries back into the queue whose pins have ended. Store.mu must be
// held.
func (s *Store) requeueUnpinned() {
	q, now := &s.byUse, s.now()
	waiting := q.pinned
	q.pinned, q.firstFree = nil, time.Time{}
	for _, e := range waiting {
		if s.pins.holds(e.digest, now) && s.entries[e.digest] == e {
			s.setAside(e)
		} else {
			q.push(e)
		}
	}
}

// setAside lets a pinned entry wait outside of the queue. Store.mu must be held.
func (s *Store) setAside(e *entry) {
	q := &s.byUse
	q.pinned = append(q.pinned, e)
	if until := s.pins.until[e.digest]; !until.IsZero() && (q.firstFree.IsZero() || until.Before(q.firstFree)) {
		q.firstFree = until
	}
}

// evictable yields the entries that may be evicted, in the order of their rank. It changes no
// entry. Store.mu must be held.
func (s *Store) evictable() iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		q, now := &s.byUse, s.now()
		if !q.firstFree.IsZero() && !now.Before(q.firstFree) {
			s.requeueUnpinned()
		}
		var passed []*entry
		defer func() { q.push(passed...) }()
		for len(q.heap) > 0 {
			next := heap.Pop(&q.heap).(queued)
			switch e := next.e; {
			case s.entries[e.digest] != e || e.external:
			case !e.rank().Equal(next.rank):
				q.push(e)
			case s.pins.holds(e.digest, now):
				s.setAside(e)
			default:
				passed = append(passed, e)
				if e.idle() && s.held[e.digest] == 0 && !yield(e) {
					return
				}
			}
		}
	}
}
