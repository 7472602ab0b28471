// Package share limits how much of something runs at once, with a share for each party. So one
// registry, image or peer that hangs leaves room for all others.
package share

import (
	"context"
	"slices"
	"strconv"
	"sync"
)

// Slots is a semaphore with a limit for each key. It is safe for concurrent use.
type Slots struct {
	limits []int // for all together, for each first key, for each second key under it

	mu      sync.Mutex     // guards the fields below. While it is free, no waiter could take a slot
	held    map[string]int // slots in use, by party
	waiting []*waiter      // the oldest first
	closed  chan struct{}  // nil until Close; closed when no slot is in use any more
}

// waiter is a call of Wait.
type waiter struct {
	parties []string
	granted chan struct{}
}

// New returns all slots, of which each key may hold a part. Further limits are for keys under a
// key: New(64, 16, 4) has 16 slots for each registry, and of those 4 for each of its images. Try
// and Wait then take two keys.
func New(all int, each ...int) *Slots {
	return &Slots{limits: append([]int{all}, each...), held: make(map[string]int)}
}

// Try takes a slot if the keys have one left. The caller gives it back with release; more calls of
// release do nothing.
func (s *Slots) Try(keys ...string) (release func(), ok bool) {
	parties := partiesOf(keys)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.take(parties) {
		return nil, false
	}
	return s.releaser(parties), true
}

// Wait is like Try, but waits for a slot until ctx ends. Callers get slots in the order in which
// they came, but none waits behind a caller whose own share is used up.
func (s *Slots) Wait(ctx context.Context, keys ...string) (release func(), err error) {
	w := &waiter{partiesOf(keys), make(chan struct{})}
	s.mu.Lock()
	if s.take(w.parties) {
		close(w.granted)
	} else {
		s.waiting = append(s.waiting, w)
	}
	s.mu.Unlock()
	select {
	case <-w.granted:
	case <-ctx.Done():
	}
	if err := ctx.Err(); err != nil {
		s.giveUp(w)
		return nil, err
	}
	return s.releaser(w.parties), nil
}

// Close gives out no more slots, and waits until all have come back.
func (s *Slots) Close() {
	s.mu.Lock()
	if s.closed == nil {
		s.closed = make(chan struct{})
		s.checkEmpty()
	}
	s.mu.Unlock()
	<-s.closed
}

// partiesOf returns the parties whose limits apply to a slot with these keys, in the order of
// Slots.limits.
func partiesOf(keys []string) []string {
	parties := make([]string, 1+len(keys))
	for i, key := range keys {
		parties[i+1] = parties[i] + strconv.Itoa(len(key)) + ":" + key
	}
	return parties
}

// take counts a slot for the parties, unless one of them is at its limit. mu is held.
func (s *Slots) take(parties []string) bool {
	if s.closed != nil {
		return false
	}
	for i, p := range parties {
		if s.held[p] >= s.limits[i] {
			return false
		}
	}
	for _, p := range parties {
		s.held[p]++
	}
	return true
}

func (s *Slots) releaser(parties []string) func() {
	return sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.giveBack(parties)
	})
}

// giveUp ends a wait. The waiter may have got its slot meanwhile.
func (s *Slots) giveUp(w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.waiting, w); i >= 0 {
		s.waiting = slices.Delete(s.waiting, i, i+1)
	} else {
		s.giveBack(w.parties)
	}
}

// giveBack frees a slot, and passes it on to the first waiter that may have it. mu is held.
func (s *Slots) giveBack(parties []string) {
	for _, p := range parties {
		if s.held[p]--; s.held[p] == 0 {
			delete(s.held, p)
		}
	}
	s.checkEmpty()
	for i, w := range s.waiting {
		if s.take(w.parties) {
			close(w.granted)
			s.waiting = slices.Delete(s.waiting, i, i+1)
			return
		}
	}
}

// checkEmpty lets Close return if no slot is in use. mu is held.
func (s *Slots) checkEmpty() {
	if s.closed != nil && len(s.held) == 0 {
		close(s.closed)
	}
}
