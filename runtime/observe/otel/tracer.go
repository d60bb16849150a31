// Package outboxotel reports outboxgen's traces and metrics to OpenTelemetry. Spans follow the
// semantic conventions for messaging; see docs/operations/tracing.md.
//
// Use this package if the program sets up the SDK itself, and the subpackage otlp otherwise.
package outboxotel

import (
	"context"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	semconv "go.opentelemetry.io/otel/semconv/v1.41.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/tracing"
)

const scope = "github.com/outboxgen/outboxgen/runtime/observe/otel"

// Trace makes all endpoints, enqueues, relays, inboxes and job runners of the process record spans.
// The broker, such as "kafka" or "nats", becomes the messaging.system of events.
func Trace(provider trace.TracerProvider, broker string) {
	tracing.SetTracer(&tracer{
		provider.Tracer(scope, trace.WithSchemaURL(semconv.SchemaURL)), broker,
	})
}

type tracer struct {
	tracer trace.Tracer
	broker string
}

// Start implements tracing.Tracer.
func (t *tracer) Start(ctx context.Context, op tracing.Operation) (context.Context, tracing.Span) {
	switch op.Kind {
	case tracing.Enqueue:
		ctx = withFallbackParent(ctx, extract(op.Messages[0].Context))
		return t.start(ctx, op, "create", trace.SpanKindProducer, nil)
	case tracing.Publish:
		return t.send(ctx, op)
	case tracing.Process:
		created := extract(op.Messages[0].Context)
		var links []trace.Link
		if created.IsValid() {
			links = []trace.Link{{SpanContext: created}}
		}
		ctx = withFallbackParent(ctx, created)
		return t.start(ctx, op, "process", trace.SpanKindConsumer, links)
	case tracing.Request:
		return t.request(ctx, op)
	}
	return ctx, nil
}

// withFallbackParent makes parent the parent of the next span, unless ctx already has a span.
func withFallbackParent(ctx context.Context, parent trace.SpanContext) context.Context {
	if trace.SpanContextFromContext(ctx).IsValid() {
		return ctx
	}
	return trace.ContextWithSpanContext(ctx, parent)
}

// send links to every sampled message, and joins the trace of the first. Without one it records
// nothing, since no trace would lead to the span.
func (t *tracer) send(ctx context.Context, op tracing.Operation) (context.Context, tracing.Span) {
	var links []trace.Link
	for i, m := range op.Messages {
		if p := m.Context.Traceparent; strings.HasPrefix(p, "00-") && strings.HasSuffix(p, "-00") {
			continue // not sampled, so not worth parsing
		}
		if created := extract(m.Context); created.IsSampled() {
			if links == nil {
				links = make([]trace.Link, 0, len(op.Messages)-i)
			}
			links = append(links, trace.Link{SpanContext: created})
		}
	}
	if links == nil {
		return ctx, nil
	}
	ctx = trace.ContextWithSpanContext(ctx, links[0].SpanContext)
	return t.start(ctx, op, "send", trace.SpanKindClient, links)
}

func (t *tracer) start(
	ctx context.Context, op tracing.Operation, verb string, kind trace.SpanKind, links []trace.Link,
) (context.Context, tracing.Span) {
	system, destination := t.broker, validText(op.Destination)
	if op.Job || system == "" {
		system = "outboxgen"
	}
	attributes := append(make([]attribute.KeyValue, 0, 7),
		semconv.MessagingSystemKey.String(system), semconv.MessagingDestinationName(destination),
		semconv.MessagingOperationName(verb), semconv.MessagingOperationTypeKey.String(verb))
	if op.Consumer != "" {
		attributes = append(attributes, semconv.MessagingConsumerGroupName(op.Consumer))
	}
	if m := op.Messages[0]; len(op.Messages) == 1 {
		attributes = append(attributes, semconv.MessagingMessageID(m.ID.String()),
			attribute.String("outboxgen.type", eventstore.TypeName(m.Type, m.Version)))
	} else {
		attributes = append(attributes, semconv.MessagingBatchMessageCount(len(op.Messages)))
	}
	ctx, s := t.tracer.Start(ctx, strings.TrimSpace(verb+" "+destination), trace.WithSpanKind(kind),
		trace.WithAttributes(attributes...), trace.WithLinks(links...))
	return ctx, span{s}
}

// request starts a server span, unless middleware such as otelhttp has. It records the route but
// not the path, whose parameters may be personal data.
func (t *tracer) request(
	ctx context.Context, op tracing.Operation,
) (context.Context, tracing.Span) {
	if trace.SpanContextFromContext(ctx).IsValid() {
		return ctx, nil
	}
	r, scheme := op.Request, "http"
	if r.TLS != nil {
		scheme = "https"
	}
	name, attributes := r.Method, []attribute.KeyValue{
		semconv.HTTPRequestMethodKey.String(r.Method), semconv.URLScheme(scheme),
	}
	if _, route, ok := strings.Cut(r.Pattern, "/"); ok {
		name, attributes = name+" /"+route, append(attributes, semconv.HTTPRoute("/"+route))
	}
	ctx = trace.ContextWithSpanContext(ctx, extract(tracing.Context{
		Traceparent: r.Header.Get("traceparent"),
		Tracestate:  strings.Join(r.Header.Values("tracestate"), ","),
	}))
	ctx, s := t.tracer.Start(ctx, name,
		trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(attributes...))
	return ctx, span{s}
}
