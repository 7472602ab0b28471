package tracing

import (
	"context"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
)

const (
	groupIdle = 10 * time.Second // how long a group waits for more requests
	groupAge  = time.Hour        // after this age, the next request starts a new group
	maxGroups = 4096
	maxOwned  = 64 // groups of one owner
)

// Group is a span for requests that belong together, such as those of one peer for the pieces of a
// blob. It begins with the first request, and ends when there was none for groupIdle.
type Group struct {
	of    *groups
	key   any
	owner string
	unit  string // name of the attribute with the number of requests
	span  trace.Span

	// groups.mu guards what follows.
	started time.Time
	last    time.Time // when the last request ended
	active  int       // requests that are being answered
	count   int       // requests that brought something
	bytes   int64
	timer   *time.Timer // ends an idle group
	left    bool        // takes no more requests
}

// groups has the groups that have not ended.
type groups struct {
	mu     sync.Mutex
	open   map[any]*Group
	owned  map[string]int
	closed bool
}

func newGroups() groups { return groups{open: make(map[any]*Group), owned: make(map[string]int)} }

// Join adds a request to the group of a key, and starts the group if there is none: first is true
// then. Without a parent the group begins a trace. If the owner or all owners together have too many
// groups, Join returns nil. unit is the attribute for the number of requests.
func (t *Tracer) Join(parent trace.SpanContext, owner string, key any, name, unit string, options ...trace.SpanStartOption) (g *Group, first bool) {
	if t == nil {
		return nil, false
	}
	s := &t.groups
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if g = s.open[key]; g != nil && now.Sub(g.started) > groupAge {
		s.leave(g)
		g = nil
	}
	if g == nil {
		if s.closed || len(s.open) >= maxGroups || s.owned[owner] >= maxOwned {
			return nil, false
		}
		g = &Group{of: s, key: key, owner: owner, unit: unit, started: now, last: now}
		_, g.span = t.tracer.Start(trace.ContextWithSpanContext(context.Background(), parent), name, options...)
		s.open[key] = g
		s.owned[owner]++
		first = true
	}
	g.active++
	return g, first
}

// Context returns a copy of ctx in which spans belong to the group.
func (g *Group) Context(ctx context.Context) context.Context {
	if g == nil {
		return ctx
	}
	return trace.ContextWithSpan(ctx, g.span)
}

// Leave notes that a request has been answered with some bytes.
func (g *Group) Leave(bytes int64) {
	if g == nil {
		return
	}
	s := g.of
	s.mu.Lock()
	defer s.mu.Unlock()
	g.active--
	g.last = time.Now()
	if bytes > 0 {
		g.count++
		g.bytes += bytes
	}
	switch {
	case g.active > 0:
	case g.left:
		g.end()
	case g.timer == nil:
		g.timer = time.AfterFunc(groupIdle, func() { s.expire(g) })
	default:
		g.timer.Reset(groupIdle)
	}
}

// expire ends a group unless it has had requests in the meantime.
func (s *groups) expire(g *Group) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g.active == 0 && !g.left && time.Since(g.last) >= groupIdle {
		s.leave(g)
	}
}

// leave takes a group out of the table, and ends it once it has no active request. The caller holds
// s.mu.
func (s *groups) leave(g *Group) {
	g.left = true
	delete(s.open, g.key)
	if s.owned[g.owner]--; s.owned[g.owner] == 0 {
		delete(s.owned, g.owner)
	}
	if g.timer != nil {
		g.timer.Stop()
	}
	if g.active == 0 {
		g.end()
	}
}

// end sends the span. The caller holds groups.mu.
func (g *Group) end() {
	g.span.SetAttributes(attribute.Int(g.unit, g.count), attribute.Int64("meshd.bytes", g.bytes))
	g.span.End(trace.WithTimestamp(g.last))
}

func (s *groups) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, g := range s.open {
		s.leave(g)
	}
}
