package memnet

import (
	"container/heap"
	"net/netip"
	"sync"
	"time"
)

// tick is the resolution of the network's times. Events of the same tick share one step of the
// virtual clock, which saves processor time.
const tick = 50 * time.Microsecond

// Router returns the path from one host to another. It must not call the Network.
type Router func(from, to netip.Addr) Path

// Network is a set of hosts. All methods of this package may be called concurrently.
type Network struct {
	route  Router
	began  time.Time
	woken  chan struct{} // capacity 1: there is a new first event
	closed chan struct{}

	// mu guards the fields below, and those of all links, hosts, listeners and connections.
	mu        sync.Mutex
	hosts     map[netip.Addr]*Host
	events    eventQueue
	scheduled uint64 // events so far
}

// New returns a network without hosts. The caller has to close it.
func New(route Router) *Network {
	n := &Network{
		route: route, began: time.Now(), hosts: make(map[netip.Addr]*Host),
		woken: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	go n.run()
	return n
}

// Close ends the delivery of segments.
func (n *Network) Close() { close(n.closed) }

func (n *Network) now() time.Duration { return time.Since(n.began) }

// schedule has do called at a time, with mu held. The caller holds mu.
func (n *Network) schedule(at time.Duration, do func()) {
	n.scheduled++
	e := &event{at: (at + tick - 1).Truncate(tick), order: n.scheduled, do: do}
	heap.Push(&n.events, e)
	if n.events[0] == e {
		select {
		case n.woken <- struct{}{}:
		default:
		}
	}
}

func (n *Network) run() {
	for {
		// A timer is not reused, because after a reset the runtime walks all timers of the bubble.
		timer := time.NewTimer(n.runDueEvents())
		select {
		case <-timer.C:
		case <-n.woken:
			timer.Stop()
		case <-n.closed:
			return
		}
	}
}

// runDueEvents returns the time until the next event.
func (n *Network) runDueEvents() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := n.now()
	for len(n.events) > 0 {
		if at := n.events[0].at; at > now {
			return at - now
		}
		heap.Pop(&n.events).(*event).do()
	}
	return time.Hour
}

type event struct {
	at    time.Duration
	order uint64 // among the events of the same time
	do    func()
}

// eventQueue implements heap.Interface.
type eventQueue []*event

func (q eventQueue) Len() int      { return len(q) }
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *eventQueue) Push(e any)   { *q = append(*q, e.(*event)) }

func (q eventQueue) Less(i, j int) bool {
	if q[i].at != q[j].at {
		return q[i].at < q[j].at
	}
	return q[i].order < q[j].order
}

func (q *eventQueue) Pop() any {
	last := len(*q) - 1
	e := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return e
}
