package vnet

import (
	"container/heap"
	"math/bits"
	"sort"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// calendar is a queue of items that are due at a certain time. It groups them into windows of
// virtual time, each as long as width. The items of a window keep the order in which they were
// added.
type calendar[T any] struct {
	width   swarm.Time
	at      func(*T) swarm.Time
	base    int64         // number of the first window that is not over
	items   map[int64][]T // by window
	windows numbers       // the keys of items
	// spare has emptied lists for reuse, by the logarithm of their capacity. Most windows in the
	// future hold only a few timers, and must not keep the long list of a busy window.
	spare [bits.UintSize][][]T
}

func newCalendar[T any](width swarm.Time, at func(*T) swarm.Time) *calendar[T] {
	return &calendar[T]{width: width, at: at, items: map[int64][]T{}}
}

// Put adds x. An item that is overdue goes into the next window.
func (c *calendar[T]) Put(x T) {
	w := max(int64(c.at(&x)/c.width), c.base)
	list := c.items[w]
	if list == nil {
		heap.Push(&c.windows, int(w))
	}
	if len(list) == cap(list) {
		list = c.grow(list)
	}
	c.items[w] = append(list, x)
}

// grow moves the items of a full list to a list of four times its capacity.
func (c *calendar[T]) grow(full []T) []T {
	class := bits.Len(uint(cap(full))) + 1
	var list []T
	if last := len(c.spare[class]) - 1; last >= 0 {
		list, c.spare[class] = c.spare[class][last], c.spare[class][:last]
	} else {
		list = make([]T, 0, 1<<class)
	}
	list = append(list, full...)
	c.release(full)
	return list
}

// next returns the number of the first window that has an item, or false if the calendar is empty.
func (c *calendar[T]) next() (int64, bool) {
	if len(c.items) == 0 {
		return 0, false
	}
	return int64(c.windows.IntSlice[0]), true
}

// take removes and returns the items of window w, which must not be later than the result of next.
// Earlier windows are over from then on. When the caller no longer needs the returned slice, it
// passes the slice to release, for reuse.
func (c *calendar[T]) take(w int64) []T {
	c.base = w + 1
	list := c.items[w]
	if list != nil {
		delete(c.items, w)
		heap.Pop(&c.windows)
	}
	return list
}

func (c *calendar[T]) release(list []T) {
	if list != nil {
		clear(list)
		class := bits.Len(uint(cap(list))) - 1
		c.spare[class] = append(c.spare[class], list[:0])
	}
}

// numbers is a heap.
type numbers struct{ sort.IntSlice }

// Push implements heap.Interface.
func (n *numbers) Push(x any) { n.IntSlice = append(n.IntSlice, x.(int)) }

// Pop implements heap.Interface.
func (n *numbers) Pop() any {
	last := len(n.IntSlice) - 1
	x := n.IntSlice[last]
	n.IntSlice = n.IntSlice[:last]
	return x
}
