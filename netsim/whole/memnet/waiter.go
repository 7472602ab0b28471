package memnet

import (
	"sync"
	"time"
)

// waiter is a condition with a deadline. Its lock is that of the Network.
type waiter struct {
	sync.Cond
	deadline time.Time // zero: none
}

// wait returns after a broadcast, or at the deadline. The caller holds the lock.
func (w *waiter) wait() {
	if !w.deadline.IsZero() {
		timer := time.AfterFunc(time.Until(w.deadline), func() {
			w.L.Lock()
			defer w.L.Unlock()
			w.Broadcast()
		})
		defer timer.Stop()
	}
	w.Wait()
}

func (w *waiter) hasExpired() bool { return !w.deadline.IsZero() && time.Until(w.deadline) <= 0 }

func (w *waiter) setDeadline(t time.Time) error {
	w.L.Lock()
	defer w.L.Unlock()
	w.deadline = t
	w.Broadcast()
	return nil
}
