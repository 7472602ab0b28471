//go:build !lean

package otlp

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/exchange/tracing"
)

// closeTimeout is how long a stopping node waits for the collector to take the last spans.
const closeTimeout = 5 * time.Second

// Open returns what makes the node's spans, and a function that sends the last ones. It returns nil
// for both if the environment names no collector. If the settings are wrong, the node runs without
// traces, and the log says why.
func Open(n Node) (*tracing.Tracer, func() error) {
	name, url := endpoint()
	if name == "" {
		return nil, nil
	}
	exporter, err := newExporter(name, url)
	if err != nil {
		log.Warnw("no traces are sent", "err", err)
		return nil, nil
	}
	about, err := resource.New(context.Background(), resource.WithTelemetrySDK(), resource.WithAttributes(
		attribute.String("service.name", "meshd"), attribute.String("service.version", n.Version),
		attribute.String("service.instance.id", n.ID), attribute.String("host.name", n.Host),
		attribute.String("meshd.zone", n.Zone), attribute.Bool("meshd.seed", n.Seed),
	), resource.WithFromEnv())
	if err != nil {
		log.Warnw("OTEL_RESOURCE_ATTRIBUTES is invalid", "err", err)
	}
	provider := sdk.NewTracerProvider(sdk.WithBatcher(exporter), sdk.WithResource(about))
	t := tracing.New(provider.Tracer("github.com/meshd-project/meshd", trace.WithInstrumentationVersion(n.Version)))
	log.Infow("sending traces", "setting", name)
	return t, func() error {
		t.Close()
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		if err := provider.Shutdown(ctx); err != nil {
			log.Warnw("the last traces may be lost", "err", err)
		}
		return nil
	}
}

func newExporter(name, url string) (sdk.SpanExporter, error) {
	if err := checkSettings(name, url); err != nil {
		return nil, err
	}
	e, err := otlptracehttp.New(context.Background())
	if err != nil {
		return nil, err
	}
	return &loggingExporter{SpanExporter: e, often: rate.Sometimes{Interval: time.Minute}}, nil
}

// loggingExporter logs, once a minute at most, that the collector does not take spans.
type loggingExporter struct {
	sdk.SpanExporter
	often rate.Sometimes
}

func (e *loggingExporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	if err := e.SpanExporter.ExportSpans(ctx, spans); err != nil {
		e.often.Do(func() { log.Warnw("cannot send traces", "spans", len(spans), "err", err) })
	}
	return nil
}
