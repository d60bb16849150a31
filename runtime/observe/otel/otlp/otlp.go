// Package outboxotlp sets up the OpenTelemetry SDK from the standard OTEL_ environment variables,
// and exports traces and metrics with OTLP over HTTP or gRPC.
package outboxotlp

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/resource"
	"go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.41.0"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/logs"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	outboxotel "github.com/outboxgen/outboxgen/runtime/observe/otel"
	"github.com/outboxgen/outboxgen/runtime/tracing"
)

// Config describes the service.
type Config struct {
	Service string // the default for OTEL_SERVICE_NAME
	Broker  string // as for outboxotel.Trace
}

// Start starts exporting each signal that has an endpoint, such as OTEL_EXPORTER_OTLP_ENDPOINT, or
// whose exporter is set to otlp, and sets its global provider. Otherwise it does nothing. Use it as
// service.Config.Telemetry, or call it from main.
//
// The observer is nil unless metrics are exported. Call shutdown to flush before exiting.
// An invalid or unsupported setting is logged as a warning, and at most turns its signal off. The
// error is always nil.
func (c Config) Start(
	ctx context.Context,
) (observer metrics.Observer, shutdown func(context.Context) error, err error) {
	traces, err := enabled("TRACES")
	warn(ctx, "traces are not exported", err)
	measures, err := enabled("METRICS")
	warn(ctx, "metrics are not exported", err)
	p := new(providers)
	if traces || measures {
		log := logs.Limit(slog.Default())
		otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
			log.Warn("exporting telemetry failed", "error", err)
		}))
		p.resource, err = resource.New(ctx, resource.WithAttributes(
			semconv.ServiceName(cmp.Or(c.Service, "unknown_service")),
			semconv.ServiceInstanceID(uuid.NewString()), // keeps the replicas' series apart
		), resource.WithTelemetrySDK(), resource.WithFromEnv())
		warn(ctx, "part of OTEL_RESOURCE_ATTRIBUTES is ignored", err)
	}
	if traces {
		warn(ctx, "traces are not exported", p.startTraces(ctx, c.Broker))
	}
	if measures {
		if observer, err = p.startMetrics(ctx); err != nil {
			warn(ctx, "metrics are not exported", err)
			observer = nil
		}
	}
	return observer, p.shutdown, nil
}

func warn(ctx context.Context, effect string, err error) {
	if err != nil {
		slog.WarnContext(ctx, "outboxotlp: "+effect, "error", err)
	}
}

type providers struct {
	resource *resource.Resource
	traces   *trace.TracerProvider
	metrics  *metric.MeterProvider
}

// maxLinks is the size of the relay's largest batch.
const maxLinks = 256

func (p *providers) startTraces(ctx context.Context, broker string) error {
	exporter, err := traceExporter(ctx)
	if err != nil {
		return err
	}
	limits := trace.NewSpanLimits()
	if os.Getenv("OTEL_SPAN_LINK_COUNT_LIMIT") == "" {
		limits.LinkCountLimit = maxLinks
	}
	p.traces = trace.NewTracerProvider(trace.WithBatcher(exporter),
		trace.WithResource(p.resource), trace.WithRawSpanLimits(limits))
	otel.SetTracerProvider(p.traces)
	if len(otel.GetTextMapPropagator().Fields()) == 0 {
		otel.SetTextMapPropagator(propagation.TraceContext{})
	}
	outboxotel.Trace(p.traces, broker)
	return nil
}

func (p *providers) startMetrics(ctx context.Context) (metrics.Observer, error) {
	exporter, err := metricExporter(ctx)
	if err != nil {
		return nil, err
	}
	p.metrics = metric.NewMeterProvider(
		metric.WithReader(metric.NewPeriodicReader(exporter)), metric.WithResource(p.resource))
	otel.SetMeterProvider(p.metrics)
	return outboxotel.NewObserver(p.metrics)
}

func (p *providers) shutdown(ctx context.Context) (err error) {
	if p.traces != nil {
		tracing.SetTracer(nil)
		err = p.traces.Shutdown(ctx)
	}
	if p.metrics != nil {
		err = errors.Join(err, p.metrics.Shutdown(ctx))
	}
	return err
}
