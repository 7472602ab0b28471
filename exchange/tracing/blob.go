package tracing

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
)

// maxPeers is how many peers of a blob have a span of their own. All others share one.
const maxPeers = 16

// Work is a kind of work on a blob, as its span is called.
type Work string

// The kinds of work for Blob.Begin.
const (
	FindMembers  Work = "find members"
	ReadRegistry Work = "read from registry"
	Verify       Work = "verify"
)

const (
	fromPeer      Work = "pieces from peer"
	fromOtherZone Work = "import into the zone"
)

// Blob records how this node gets a blob. See the comment of the package for when it becomes spans.
type Blob struct {
	t       *Tracer
	digest  digest.Digest
	started time.Time

	mu     sync.Mutex
	span   trace.Span      // nil until a trace follows the blob
	ctx    context.Context // with that span
	steps  map[stepKey]*Step
	peers  int // among the steps
	ended  time.Time
	size   int64
	failed bool
	sent   bool
}

type stepKey struct {
	work Work
	peer peer.ID
}

// Step is one kind of work on a blob, or all requests to one peer. It lasts from the start of the
// first request to the end of the last.
type Step struct {
	blob        *Blob
	work        Work
	attributes  []attribute.KeyValue
	first, last time.Time
	running     int
	done        int
	failed      int
	bytes       int64
	span        trace.Span
}

// Blob returns the record of a fetch that begins now.
func (t *Tracer) Blob(d digest.Digest) *Blob {
	if t == nil {
		return nil
	}
	return &Blob{t: t, digest: d, started: time.Now(), steps: make(map[stepKey]*Step)}
}

// Follow makes the blob part of the trace of a span that waits for it. If it is part of another trace
// already, the span gets a link to that.
func (b *Blob) Follow(waiting trace.Span) {
	if b == nil || waiting == nil || !waiting.SpanContext().IsSampled() {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.span != nil {
		if c := b.span.SpanContext(); c.TraceID() != waiting.SpanContext().TraceID() {
			waiting.AddLink(trace.Link{SpanContext: c})
		}
		return
	}
	b.ctx, b.span = b.t.tracer.Start(trace.ContextWithSpan(context.Background(), waiting), "fetch blob",
		trace.WithTimestamp(b.started), trace.WithAttributes(digestOf(b.digest)))
	if !b.ended.IsZero() {
		b.send()
	}
}

// Begin notes that work begins. The caller ends it with Step.End.
func (b *Blob) Begin(w Work) *Step {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.begin(stepKey{work: w})
}

// BeginPeer notes a request to a peer for a piece. The caller ends it with Step.End.
func (b *Blob) BeginPeer(id peer.ID, zone string, sameZone bool) *Step {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	key := stepKey{fromPeer, id}
	if !sameZone {
		key.work = fromOtherZone
	}
	if b.steps[key] == nil {
		if b.peers == maxPeers {
			return b.begin(stepKey{work: key.work})
		}
		b.peers++
	}
	return b.begin(key, attribute.Stringer("meshd.peer.id", id), attribute.String("meshd.peer.zone", zone))
}

// begin returns the step of a key, nil once the spans are sent. The caller holds b.mu.
func (b *Blob) begin(key stepKey, attributes ...attribute.KeyValue) *Step {
	if b.sent {
		return nil
	}
	s := b.steps[key]
	if s == nil {
		s = &Step{blob: b, work: key.work, attributes: attributes, first: time.Now()}
		b.steps[key] = s
	}
	s.running++
	return s
}

// End notes that what began with Begin or BeginPeer is over, and how many bytes it brought.
func (s *Step) End(bytes int64, failed bool) {
	if s == nil {
		return
	}
	s.blob.mu.Lock()
	defer s.blob.mu.Unlock()
	s.running--
	s.last = time.Now()
	s.bytes += bytes
	if failed {
		s.failed++
	} else {
		s.done++
	}
}

// Header returns the Header for a request to a peer, "" if no trace follows the blob.
func (s *Step) Header() string {
	if s == nil {
		return ""
	}
	s.blob.mu.Lock()
	defer s.blob.mu.Unlock()
	if s.blob.span == nil || s.blob.sent {
		return ""
	}
	return header(s.started().SpanContext())
}

// started returns the span of a step, and starts it if need be. The caller holds Blob.mu, and a trace
// follows the blob.
func (s *Step) started() trace.Span {
	if s.span == nil {
		kind := trace.SpanKindInternal
		if s.work == fromPeer || s.work == fromOtherZone || s.work == ReadRegistry {
			kind = trace.SpanKindClient
		}
		_, s.span = s.blob.t.tracer.Start(s.blob.ctx, string(s.work), trace.WithTimestamp(s.first),
			trace.WithSpanKind(kind), trace.WithAttributes(s.attributes...))
	}
	return s.span
}

// End notes that the fetch is over. size is the size of the blob, and read is how much of it came
// from the registry.
func (b *Blob) End(size, read int64, failed bool) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended, b.size, b.failed = time.Now(), size, failed
	if s := b.steps[stepKey{work: ReadRegistry}]; s != nil {
		s.bytes = read
	}
	switch {
	case b.span != nil:
		b.send()
	case len(b.steps) > 0:
		b.t.unfollowed.Add(b.digest, b)
	}
}

func (b *Blob) endTime() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ended
}

// send ends the spans of a blob whose fetch is over. The caller holds b.mu.
func (b *Blob) send() {
	b.sent = true
	for _, s := range b.steps {
		span := s.started()
		if s.running > 0 {
			s.last = b.ended
		}
		if s.bytes > 0 {
			span.SetAttributes(attribute.Int64("meshd.bytes", s.bytes))
		}
		if s.work != Verify {
			span.SetAttributes(attribute.Int("meshd.requests", s.done), attribute.Int("meshd.requests.failed", s.failed))
		}
		span.End(trace.WithTimestamp(s.last))
	}
	b.span.SetAttributes(attribute.Int64("meshd.size", b.size))
	if b.failed {
		b.span.SetStatus(codes.Error, "")
	}
	b.span.End(trace.WithTimestamp(b.ended))
}
