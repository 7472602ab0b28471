package bootstrap

import (
	"sync/atomic"
	"time"
)

const (
	freeItems = 256                   // up to this many members or addresses, the work needs no pause
	itemPause = 10 * time.Millisecond // the pause for each further item
)

// throttle slows down periodic work that visits all members or addresses as their number grows, so
// that its share of the CPU stays the same. The zero value is due.
type throttle struct{ next atomic.Pointer[time.Time] }

func (t *throttle) isDue() bool {
	next := t.next.Load()
	return next == nil || time.Now().After(*next)
}

// done notes that the work has gone through a number of items.
func (t *throttle) done(items int) {
	t.next.Store(new(time.Now().Add(time.Duration(items-freeItems) * itemPause)))
}
