package node

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/opencontainers/go-digest"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/admin/otlp"
	"github.com/meshd-project/meshd/node/config"
)

// openTraces prepares to send traces. It returns nil unless the environment names a collector.
func openTraces(cfg *config.Config, m *mesh, c *closers) *tracing.Tracer {
	t, closeTraces := otlp.Open(otlp.Node{ID: m.host.ID().String(), Host: cfg.DisplayName(), Version: cfg.Version, Zone: m.zone.Name, Seed: cfg.Seed})
	if t != nil {
		c.add(closeTraces)
	}
	return t
}

// traceRequest begins the span for a client's request for a blob or manifest. The caller calls end
// with what the client has got. Container clients send many requests for an image. So if a client
// does not name a trace, all requests for a repository form one trace, which ends after a pause in
// them.
func traceRequest(ctx context.Context, t *tracing.Tracer, r *http.Request) (_ context.Context, end func(status int, bytes int64)) {
	path, kind, content := splitRequest(r)
	if t == nil || kind == "" {
		return ctx, func(int, int64) {}
	}
	type image struct{ registry, path string }
	var pull *tracing.Group
	if client := tracing.ParseHeader(r.Header.Get(tracing.Header)); client.IsValid() {
		ctx = trace.ContextWithRemoteSpanContext(ctx, client)
	} else {
		pull, _ = t.Join(trace.SpanContext{}, path, image{r.URL.Query().Get("ns"), path}, "pull", "meshd.requests")
		ctx = pull.Context(ctx)
	}
	ctx, span := t.Start(ctx, r.Method+" "+kind, trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(requestMethod(r.Method)))
	if d := digest.Digest(content); d.Validate() == nil { // else it is a tag
		span.SetAttributes(attribute.String("meshd.digest", content))
	}
	return ctx, func(status int, bytes int64) {
		span.SetAttributes(attribute.Int64("http.response.body.size", bytes))
		endRequest(span, status)
		pull.Leave(bytes)
	}
}

// splitRequest splits the path of a request that pulls something: into the repository, blob or
// manifest, and its digest or tag. kind is "" for any other request.
func splitRequest(r *http.Request) (repository, kind, content string) {
	if r.URL.Host != "" || r.Method != http.MethodGet && r.Method != http.MethodHead || !strings.HasPrefix(r.URL.Path, "/v2/") {
		return "", "", ""
	}
	for _, kind := range []string{"blob", "manifest"} {
		if i := strings.LastIndex(r.URL.Path, "/"+kind+"s/"); i > 0 {
			return r.URL.Path[:i], kind, r.URL.Path[i+len(kind)+3:]
		}
	}
	return "", "", ""
}

func requestMethod(m string) attribute.KeyValue { return attribute.String("http.request.method", m) }

// endRequest ends the span of an HTTP request. status is 0 if there was no response.
func endRequest(span trace.Span, status int) {
	if status > 0 {
		span.SetAttributes(attribute.Int("http.response.status_code", status))
	}
	if status == 0 || status >= http.StatusInternalServerError {
		span.SetStatus(codes.Error, "")
	}
	span.End()
}

// registryTracer traces requests to registries.
type registryTracer struct{ traces *late[*tracing.Tracer] }

// ask starts the span of a request to a registry, such as the check whether a client may read a
// blob. The function that it returns ends the span.
func (t registryTracer) ask(ctx context.Context, method string) (context.Context, func(*http.Response, error)) {
	traces, _ := t.traces.get()
	if traces == nil {
		return ctx, func(*http.Response, error) {}
	}
	ctx, span := traces.Start(ctx, "ask registry", trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(requestMethod(cmp.Or(method, http.MethodGet))))
	return ctx, func(resp *http.Response, err error) {
		var e *origin.Error
		switch {
		case resp != nil:
			endRequest(span, resp.StatusCode)
		case err == nil:
			endRequest(span, http.StatusOK)
		case errors.As(err, &e):
			endRequest(span, e.Status)
		default:
			endRequest(span, 0)
		}
	}
}
