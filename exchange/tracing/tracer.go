package tracing

import (
	"context"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
)

// Header is the header of W3C Trace Context that says which span a request belongs to.
const Header = "Traceparent"

// Blobs that were fetched before a trace asked for them are remembered for a while.
const (
	maxUnfollowed = 256
	unfollowedAge = time.Minute
)

// Tracer makes the spans of a node.
type Tracer struct {
	tracer     trace.Tracer
	groups     groups
	unfollowed *lru.Cache[digest.Digest, *Blob] // blobs whose fetch has ended before any trace followed them
}

// New returns a Tracer that makes its spans with t.
func New(t trace.Tracer) *Tracer {
	unfollowed, err := lru.New[digest.Digest, *Blob](maxUnfollowed)
	if err != nil {
		panic(err) // the size is positive
	}
	return &Tracer{tracer: t, groups: newGroups(), unfollowed: unfollowed}
}

// Close ends all groups. Later ones are not recorded.
func (t *Tracer) Close() {
	if t != nil {
		t.groups.close()
	}
}

// Start starts a span in the trace of ctx. If ctx has no trace, or one that is not sampled, the span
// does nothing.
func (t *Tracer) Start(ctx context.Context, name string, options ...trace.SpanStartOption) (context.Context, trace.Span) {
	if t == nil || !trace.SpanContextFromContext(ctx).IsSampled() {
		return ctx, noop.Span{}
	}
	return t.tracer.Start(ctx, name, options...)
}

// Serve notes that a peer asks for a piece of a blob. header is the request's Header. b is the fetch
// of the blob if it is under way, else nil. The caller calls Leave when the request has been
// answered.
func (t *Tracer) Serve(to peer.ID, d digest.Digest, header string, b *Blob) *Group {
	if t == nil || header == "" {
		return nil
	}
	parent := ParseHeader(header)
	if !parent.IsSampled() {
		return nil
	}
	type served struct {
		to     peer.ID
		digest digest.Digest
	}
	g, first := t.Join(parent, string(to), served{to, d}, "serve pieces", "meshd.pieces",
		trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(digestOf(d), attribute.Stringer("meshd.peer.id", to)))
	if !first {
		return g
	}
	if b == nil {
		b, _ = t.unfollowed.Peek(d)
		t.unfollowed.Remove(d)
		if b != nil && time.Since(b.endTime()) > unfollowedAge {
			return g
		}
	}
	b.Follow(g.span)
	return g
}

// ParseHeader returns what a Header says: nothing if it is invalid.
func ParseHeader(text string) trace.SpanContext {
	ctx := propagation.TraceContext{}.Extract(context.Background(), propagation.MapCarrier{"traceparent": text})
	return trace.SpanContextFromContext(ctx)
}

// header returns the Header for a request that belongs to a span.
func header(c trace.SpanContext) string {
	if !c.IsSampled() {
		return ""
	}
	h := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(trace.ContextWithSpanContext(context.Background(), c), h)
	return h["traceparent"]
}

func digestOf(d digest.Digest) attribute.KeyValue { return attribute.String("meshd.digest", string(d)) }
