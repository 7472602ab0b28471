package vnet

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/report"
)

// Agent is the software on a node: the driver of a meshd core, or a node of a rival system. One
// goroutine at a time calls it. It must not touch the state of other agents; it answers through
// the Outbox.
type Agent interface {
	// Handle handles an event at its time.
	Handle(ev *Event, out *Outbox)
	// Deadline returns when Tick is due if no event comes before; false if it is not needed.
	Deadline() (swarm.Time, bool)
	// Tick is called at the deadline.
	Tick(now swarm.Time, out *Outbox)
}

// Outbox collects what an agent does to other agents, to the network and to shared state during
// one window.
type Outbox struct {
	Events   []Event
	Commands []Command
	Updates  []Update
}

// Update is a change to state that all agents share. The engine applies updates between windows,
// in the order of the nodes.
type Update struct {
	At   swarm.Time
	Node int32
	Blob int32
	Kind UpdateKind
}

// UpdateKind is what an Update changes. Each system has its own kinds.
type UpdateKind uint8

// Engine runs agents and the network in virtual time.
//
// Time advances in windows that are no longer than the least delay between two nodes. What a node
// does in a window reaches another node in a later one. So within a window all nodes run in
// parallel, and the network beside them. Their effects are merged in the order of the nodes, which
// makes the result independent of the number of processors.
type Engine struct {
	Topo   *Topology
	Net    *Network
	Events *calendar[Event] // events for agents; Put adds one
	Agents []Agent          // by node
	Apply  func(Update)     // applies an update to the state that agents share
	Window swarm.Time       // length of a window
	Now    swarm.Time       // end of the last window

	workers    int
	operations []operation  // sorted by time
	wakes      []swarm.Time // by node: time of its EventWake in Events; Never if there is none

	inboxes [][]*Event // by node: its events in the current window
	active  []int32    // the nodes that have any, in order
	chunks  []Outbox   // effects of the nodes, for each chunkNodes of them
}

// operation is a function that the engine calls at a given time, between two windows, such as the
// start of a fault.
type operation struct {
	at  swarm.Time
	run func(now swarm.Time)
}

// chunkNodes is how many nodes a goroutine runs before it takes the next ones.
const chunkNodes = 32

// NewEngine returns an engine without agents. The caller sets Agents and Apply before Run.
func NewEngine(t *Topology) *Engine {
	width := swarm.Time(t.windowWidth())
	n := len(t.Nodes)
	e := &Engine{
		Topo: t, Window: width, Net: newNetwork(t, width), Agents: make([]Agent, n), wakes: make([]swarm.Time, n),
		workers: runtime.GOMAXPROCS(0), Events: newCalendar(width, func(ev *Event) swarm.Time { return ev.At }),
		inboxes: make([][]*Event, n),
	}
	for i := range e.wakes {
		e.wakes[i] = Never
	}
	return e
}

// SetWorkers sets the number of goroutines. The default, also for 0, is one per processor.
func (e *Engine) SetWorkers(workers int) {
	if workers > 0 {
		e.workers = workers
	}
}

// Schedule makes the engine call run at time t, between two windows.
func (e *Engine) Schedule(t swarm.Time, run func(now swarm.Time)) {
	i, _ := slices.BinarySearchFunc(e.operations, t, func(o operation, t swarm.Time) int {
		if o.at <= t {
			return -1
		}
		return 1
	})
	e.operations = slices.Insert(e.operations, i, operation{t, run})
}

// ScheduleScaling multiplies the capacity of some links by the factor of a strike, for as long as
// the strike lasts.
func (e *Engine) ScheduleScaling(k Strike, links ...int32) {
	scale := func(at time.Duration, by float64) {
		e.Schedule(PullStart.Add(at), func(swarm.Time) {
			for _, l := range links {
				e.Net.ScaleLink(l, by)
			}
		})
	}
	scale(k.At, k.Factor)
	if k.For > 0 {
		scale(k.At+k.For, 1/k.Factor)
	}
}

// Pending reports whether a call that Schedule has planned is still to come.
func (e *Engine) Pending() bool { return len(e.operations) > 0 }

// nextWindow returns the first window in which something happens.
func (e *Engine) nextWindow() (int64, bool) {
	w, ok := e.Events.next()
	if at, some := e.Net.next(); some {
		if nw := int64(at / e.Window); !ok || nw < w {
			w, ok = nw, true
		}
	}
	if len(e.operations) > 0 {
		if ow := int64(e.operations[0].at / e.Window); !ok || ow < w {
			w, ok = ow, true
		}
	}
	return w, ok
}

// runNext runs the next window. It reports false if there is none.
func (e *Engine) runNext() bool {
	w, ok := e.nextWindow()
	if !ok {
		return false
	}
	start := swarm.Time(w) * e.Window
	end := start + e.Window
	e.Now = max(e.Now, start)
	for len(e.operations) > 0 && e.operations[0].at < end {
		o := e.operations[0]
		e.operations = e.operations[1:]
		e.Net.now = max(e.Net.now, start)
		o.run(max(o.at, start))
	}
	events := e.Events.take(w)
	e.groupByNode(events)
	e.merge(e.runWindow(w, end, len(events)))
	e.Events.release(events)
	e.Now = end
	return true
}

// groupByNode puts the events of a window into the inboxes of their nodes.
func (e *Engine) groupByNode(events []Event) {
	for _, n := range e.active {
		e.inboxes[n] = e.inboxes[n][:0]
	}
	e.active = e.active[:0]
	for i := range events {
		n := events[i].Node
		if len(e.inboxes[n]) == 0 {
			e.active = append(e.active, n)
		}
		e.inboxes[n] = append(e.inboxes[n], &events[i])
	}
	slices.Sort(e.active)
}

// sortInto returns pointers to the items in order. Equal items keep their order. The list replaces the
// content of buffer.
func sortInto[T any](buffer []*T, items []T, compare func(a, b *T) int) []*T {
	buffer = buffer[:0]
	for i := range items {
		buffer = append(buffer, &items[i])
	}
	slices.SortStableFunc(buffer, compare)
	return buffer
}

// runWindow runs the network and the agents that have events. It returns the agents' effects.
func (e *Engine) runWindow(w int64, end swarm.Time, events int) []Outbox {
	n := (len(e.active) + chunkNodes - 1) / chunkNodes
	for len(e.chunks) < n {
		e.chunks = append(e.chunks, Outbox{})
	}
	var taken atomic.Int32
	work := func() {
		for {
			i := int(taken.Add(1)) - 1
			if i >= n {
				return
			}
			lo := i * chunkNodes
			for _, node := range e.active[lo:min(lo+chunkNodes, len(e.active))] {
				e.runAgent(e.inboxes[node], end, &e.chunks[i])
			}
		}
	}
	if e.workers < 2 || events < 256 {
		e.Net.run(w)
		work()
	} else {
		var wg sync.WaitGroup
		for range e.workers - 1 {
			wg.Go(work)
		}
		e.Net.run(w)
		work()
		wg.Wait()
	}
	return e.chunks[:n]
}

// runAgent hands an agent its events of a window and calls Tick at its deadlines.
func (e *Engine) runAgent(evs []*Event, end swarm.Time, out *Outbox) {
	slices.SortStableFunc(evs, func(a, b *Event) int { return cmp.Compare(a.At, b.At) })
	n, now := evs[0].Node, evs[0].At
	a := e.Agents[n]
	at, ok := a.Deadline()
	for i := 0; ; at, ok = a.Deadline() {
		if i < len(evs) && (!ok || evs[i].At <= at) {
			now = max(now, evs[i].At)
			if evs[i].Kind == EventWake {
				e.wakes[n] = Never
			} else {
				a.Handle(evs[i], out)
			}
			i++
			continue
		}
		if !ok || at >= end {
			break
		}
		now = max(now, at)
		a.Tick(now, out)
	}
	if ok && at < e.wakes[n] {
		e.wakes[n] = at
		out.Events = append(out.Events, Event{At: max(at, end), Node: n, Kind: EventWake})
	}
}

// merge applies the effects of the agents and puts their events and those of the network into the
// calendar.
func (e *Engine) merge(chunks []Outbox) {
	for i := range chunks {
		c := &chunks[i]
		for _, s := range c.Updates {
			e.Apply(s)
		}
		for j := range c.Commands {
			e.Net.commands.Put(c.Commands[j])
		}
		for j := range c.Events {
			e.Events.Put(c.Events[j])
		}
		c.Events, c.Commands, c.Updates = c.Events[:0], c.Commands[:0], c.Updates[:0]
	}
	for i := range e.Net.out {
		e.Events.Put(e.Net.out[i])
	}
	e.Net.out = e.Net.out[:0]
}

// Finish is called after a run. It counts the bytes that unfinished transfers have moved, so that
// the figures about traffic include them.
func (e *Engine) Finish() {
	e.Net.now = max(e.Net.now, e.Now)
	e.Net.countUnfinished()
}

// Run runs windows until done reports true or fails, ctx ends, or nothing is left to happen
// (ErrNothingLeft). After the time limit it returns a *report.StalledError.
func (e *Engine) Run(ctx context.Context, limit swarm.Time, done func() (bool, error)) error {
	for i := 0; ; i++ {
		if i%64 == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if over, err := done(); over || err != nil {
			return err
		}
		if !e.runNext() {
			return ErrNothingLeft
		}
		if e.Now > limit {
			return report.NewStalled(time.Duration(e.Now), "the time limit is reached", nil)
		}
	}
}

// ErrNothingLeft is returned by Run if no event, transfer or operation is left.
var ErrNothingLeft = errors.New("no event is left")

// StallTimeout is the virtual time after which a run without progress stops.
const StallTimeout = time.Minute
