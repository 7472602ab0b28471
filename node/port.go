package node

import (
	"net/http"
	"sync/atomic"

	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/mirror/outcome"
	"github.com/meshd-project/meshd/node/clientmetrics"
	"github.com/meshd-project/meshd/node/history"
	"github.com/meshd-project/meshd/seed/origin"
)

type clientKind struct {
	match  func(*http.Request) bool
	answer http.Handler
}

// port answers all requests on the mirror's port, and measures and traces those that pull
// something.
type port struct {
	pulled  *history.Pulls
	metrics *clientmetrics.Metrics
	kinds   atomic.Pointer[[]clientKind]
	traces  atomic.Pointer[tracing.Tracer] // nil without a collector
}

// use sets who answers from now on.
func (p *port) use(kinds []clientKind, traces *tracing.Tracer) {
	p.traces.Store(traces)
	p.kinds.Store(&kinds)
}

// ServeHTTP implements http.Handler.
func (p *port) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	hostmirrors.MarkOwn(w, r)
	ctx, endPull := p.pulled.Begin(r)
	ctx, endSpan := traceRequest(ctx, p.traces.Load(), r)
	w, got := clientmetrics.Watch(w)
	defer func() { // also if the handler panics, which cuts the answer off
		o, model := outcome.Of(ctx), ""
		if o.Public {
			model = o.Image
		}
		got.RegistryDown = o.RegistryDown
		p.metrics.Add(r, got, model)
		endSpan(got.Status, got.Bytes)
		endPull(got.Complete)
	}()
	r = r.WithContext(origin.WithUserAgent(ctx, r.UserAgent())) // the registry sees the client's
	for _, k := range *p.kinds.Load() {
		if k.match(r) {
			k.answer.ServeHTTP(w, r)
			break
		}
	}
	got.Complete = true
}
