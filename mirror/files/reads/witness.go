package reads

import (
	"context"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
)

// The witness of a version asks nodes what they have and do, and chooses a read by their reports.
// It needs no memory of its own to be right, so any node can take its place.

const (
	maxWatched  = 8  // nodes that a witness asks first, and tickets that it remembers
	maxSearched = 64 // nodes that it asks before it starts a new read
)

// choice is a witness's answer.
type choice struct {
	Read    ID      `json:"read"`
	Again   bool    `json:"again,omitempty"`
	Results results `json:"results,omitempty"`
}

// watch is what a witness remembers of a version.
type watch struct {
	searching sync.Mutex // held while all nodes are asked

	mu      sync.Mutex // guards the fields below
	nodes   []peer.ID  // that have lately asked for the version, or had it
	results results
	current ID   // the read that may be under way
	unused  bool // only requests for the header have been told of current
	again   bool // there was a read before current
	tickets []ID // of the latest downloads that have joined current
	joins   int  // counts those downloads

	spread results // that it has passed on
}

// watch returns what this node remembers as the witness of a version, which may be nothing yet.
func (t *Table) watch(key hashed) *watch {
	t.watches.ContainsOrAdd(key, new(watch))
	if w, ok := t.watches.Get(key); ok {
		return w
	}
	return new(watch)
}

// choose answers a node's question for a read.
func (t *Table) choose(ctx context.Context, from peer.ID, q question) choice {
	w := t.watch(q.Choose)
	for {
		nodes, joins := w.noteAsker(from)
		if c, ok := w.find(q, joins, t.poll(ctx, question{Report: q.Choose}, nodes, watchedTimeout)); ok {
			return c
		}
		if w.searching.TryLock() {
			defer w.searching.Unlock()
			reports := t.poll(ctx, question{Report: q.Choose}, t.nodesToSearch(q.Choose, nodes), searchTimeout)
			if c, ok := w.find(q, joins, reports); ok {
				return c
			}
			return w.start(q)
		}
		w.awaitSearch()
	}
}

// spread passes the results of reads that agree on to the nodes that may have one of them. So those
// nodes can serve it after the second reader and the witness have left.
func (t *Table) spread(ctx context.Context, q question) {
	if watched, isNew := t.watch(q.Agreed).noteAgreement(q.Results); isNew {
		t.poll(ctx, question{Report: q.Agreed, Results: q.Results}, t.nodesToSearch(q.Agreed, watched), searchTimeout)
	}
}

// noteAgreement returns the watched nodes, and whether some of the results have not been passed on
// yet. All hosts of a rollout tell the same.
func (w *watch) noteAgreement(agreed results) (watched []peer.ID, isNew bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.results = w.results.with(agreed...)
	before := w.spread
	w.spread = before.with(agreed...)
	return slices.Clone(w.nodes), !slices.Equal(before, w.spread)
}

// awaitSearch waits for the search for another download, which tells whom to ask.
func (w *watch) awaitSearch() {
	w.searching.Lock()
	defer w.searching.Unlock()
}

// noteAsker returns the nodes to ask first, and how many downloads have joined a read so far.
func (w *watch) noteAsker(id peer.ID) (nodes []peer.ID, joins int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes = withLatest(w.nodes, id)
	return slices.Clone(w.nodes), w.joins
}

// withLatest moves v to the end of a list, and keeps at most maxWatched elements.
func withLatest[T comparable](list []T, v T) []T {
	list = slices.DeleteFunc(list, func(o T) bool { return o == v })
	return append(list[max(len(list)+1-maxWatched, 0):], v)
}

// find returns a confirmed read that some node has, or else one that is under way. joins is the
// value of w.joins before the reports were requested.
func (w *watch) find(q question, joins int, reports []nodeReport) (_ choice, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range reports {
		w.results = w.results.with(r.Results...)
		if r.silent { // later downloads need not wait for it
			w.nodes = slices.DeleteFunc(w.nodes, func(id peer.ID) bool { return id == r.from })
		}
	}
	for _, r := range reports {
		if _, ok := w.results.confirmed(r.Stored.Read); ok {
			w.nodes = withLatest(w.nodes, r.from)
			return choice{Read: r.Stored.Read, Results: w.results}, true
		}
	}
	isRunning := func(r nodeReport) bool {
		hasTicket := slices.ContainsFunc(r.Asking, func(id ID) bool { return slices.Contains(w.tickets, id) })
		return hasTicket || slices.Contains(r.Running, w.current)
	}
	isOpen := w.unused || w.joins != joins || slices.ContainsFunc(reports, isRunning)
	if isOpen && !w.results.hasEnded(w.current) {
		return w.join(q), true
	}
	for _, r := range reports { // another witness may have started a read
		if i := slices.IndexFunc(r.Running, func(id ID) bool { return id != 0 && !w.results.hasEnded(id) }); i >= 0 {
			w.nodes = withLatest(w.nodes, r.from)
			w.replace(r.Running[i])
			return w.join(q), true
		}
	}
	return choice{}, false
}

// start chooses a new read.
func (w *watch) start(q question) choice {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.replace(newID())
	w.unused = true
	return w.join(q)
}

// replace makes another read the current one. The caller holds w.mu.
func (w *watch) replace(read ID) {
	w.again = w.current != 0 || len(w.results) > 0
	w.current = read
	w.unused = false
	w.tickets = nil
}

// join chooses the current read. The caller holds w.mu.
func (w *watch) join(q question) choice {
	if !q.HeaderOnly {
		w.unused = false
		w.tickets = withLatest(w.tickets, q.Ticket)
		w.joins++
	}
	return choice{Read: w.current, Again: w.again, Results: w.results}
}
