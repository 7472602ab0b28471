// Package overdue has a timeout that is extended for as long as there is a reason to wait.
package overdue

import (
	"sync"
	"time"
)

// Recheck is how often a Timer asks again whether there is still a reason.
const Recheck = time.Second

// Timer is such a timeout. It is safe for concurrent use. A nil Timer never expires.
type Timer struct {
	mu    sync.Mutex // guards timer and due
	timer *time.Timer
	due   time.Time // zero while the timer is stopped
}

// After calls expire as soon as d has passed and keepWaiting returns false.
func After(d time.Duration, keepWaiting func() bool, expire func()) *Timer {
	t := &Timer{due: time.Now().Add(d)}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(d, func() {
		waits := keepWaiting()
		t.mu.Lock()
		defer t.mu.Unlock()
		switch {
		case t.due.IsZero() || time.Now().Before(t.due): // stopped or reset meanwhile
		case waits:
			t.timer.Reset(Recheck)
		default:
			expire()
		}
	})
	return t
}

// Stop stops the timer until Reset.
func (t *Timer) Stop() { t.Pause() }

// Pause stops the timer until resume is called. The timer then runs for the time that it had left.
func (t *Timer) Pause() (resume func()) {
	if t == nil {
		return func() {}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.due.IsZero() {
		return func() {}
	}
	left := time.Until(t.due)
	t.due = time.Time{}
	t.timer.Stop()
	return func() { t.Reset(left) }
}

// Reset starts the timer again.
func (t *Timer) Reset(d time.Duration) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.due = time.Now().Add(d)
	t.timer.Reset(d)
}
