package outboxotel_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	outboxmetric "github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	outboxotel "github.com/outboxgen/outboxgen/runtime/observe/otel"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/tracing"
)

const (
	traceID   = "11111111111111111111111111111111"
	sampled   = "00-" + traceID + "-2222222222222222-01"
	unsampled = "00-" + traceID + "-2222222222222222-00"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func record(t *testing.T) (*tracetest.SpanRecorder, trace.Tracer) {
	recorder := tracetest.NewSpanRecorder()
	provider := sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder))
	outboxotel.Trace(provider, "kafka")
	t.Cleanup(func() { tracing.SetTracer(nil) })
	return recorder, provider.Tracer("test")
}

// relay enqueues n events and publishes them.
func relay(ctx context.Context, t *testing.T, p outbox.Publisher, n int) {
	store := memstore.New(1)
	var events []outbox.Event
	for i := range n {
		events = append(events, outboxtest.Event{Entity: fmt.Sprint("secret", i)})
	}
	tx := store.Begin()
	_, err := tx.Enqueue(ctx, events)
	check(t, errors.Join(err, tx.Commit()))
	r, err := outbox.NewRelay(store, p,
		outbox.Config{Concurrency: 1, Logger: slog.New(slog.DiscardHandler)})
	check(t, err)
	_, err = r.RunOnce(t.Context())
	check(t, err)
}

func TestBatchSpanLinksToTheCreateSpanOfEachEvent(t *testing.T) {
	recorder, tracer := record(t)
	ctx, request := tracer.Start(t.Context(), "request")
	var broker outboxtest.RecordingPublisher
	relay(ctx, t, outboxtest.InBatches(&broker), 3)
	spans := recorder.Ended()
	var links []sdk.Link
	for _, send := range spans[3:] { // the relay sends a topic's first event alone
		links = append(links, send.Links()...)
	}
	last := spans[len(spans)-1]
	if len(links) != 3 || !slices.Contains(last.Attributes(),
		attribute.Int("messaging.batch.message_count", len(last.Links()))) {
		t.Fatalf("got %d links, and attributes %v", len(links), last.Attributes())
	}
	for i, create := range spans[:3] {
		id := create.SpanContext().SpanID()
		carried := slices.ContainsFunc(broker.Messages(), func(m outbox.Message) bool {
			return strings.Contains(m.Headers["traceparent"], id.String())
		})
		if !create.Parent().Equal(request.SpanContext()) || !carried ||
			links[i].SpanContext.SpanID() != id {
			t.Errorf("event %d is not connected to its request, message and batch", i)
		}
	}
}

func TestUnsampledTraceIsPropagatedWithoutSpans(t *testing.T) {
	recorder, _ := record(t)
	var broker outboxtest.RecordingPublisher
	relay(outbox.ContextWithTraceparent(t.Context(), unsampled), t, &broker, 1)
	got := broker.Messages()[0].Headers["traceparent"]
	if !strings.Contains(got, traceID) || !strings.HasSuffix(got, "-00") ||
		len(recorder.Ended()) > 0 {
		t.Errorf("got traceparent %q and %d spans", got, len(recorder.Ended()))
	}
}

func TestEnqueueKeepsTheCallersHeaders(t *testing.T) {
	recorder, _ := record(t)
	m := outboxtest.Message(t, outboxtest.Event{}, outbox.WithHeader("traceparent", sampled))
	if m.Headers["traceparent"] != sampled || len(recorder.Ended()) > 0 {
		t.Errorf("got headers %v and %d spans", m.Headers, len(recorder.Ended()))
	}
	full := strings.Repeat("x", outbox.MaxHeaderBytes-1)
	m = outboxtest.Message(t, outboxtest.Event{}, outbox.WithHeader("a", full))
	if m.Headers["a"] != full || len(m.Headers) != 1 {
		t.Errorf("got %d headers, want only the one that fits", len(m.Headers))
	}
}

type refusing struct{}

func (refusing) Publish(context.Context, *outbox.Message) error {
	return outbox.Permanent(errors.New("secret"))
}

func TestFailedSendRecordsNeitherErrorTextNorKey(t *testing.T) {
	recorder, _ := record(t)
	relay(t.Context(), t, refusing{}, 1)
	send := tracetest.SpanStubFromReadOnlySpan(recorder.Ended()[1])
	if send.Status.Code != codes.Error || strings.Contains(fmt.Sprint(send), "secret") ||
		!slices.Contains(send.Attributes, attribute.String("error.type", "permanent")) {
		t.Errorf("got %+v", send)
	}
}

func TestProcessSpanPrefersTheActiveSpanAsParent(t *testing.T) {
	recorder, tracer := record(t)
	ctx, server := tracer.Start(t.Context(), "webhook")
	_, span := tracing.Current().Start(ctx, tracing.Operation{
		Kind:     tracing.Process,
		Messages: []tracing.Message{{Context: tracing.Context{Traceparent: sampled}}},
	})
	span.End(tracing.Result{})
	if got := recorder.Ended()[0]; !got.Parent().Equal(server.SpanContext()) ||
		got.Links()[0].SpanContext.TraceID().String() != traceID {
		t.Errorf("got parent %v and links %v", got.Parent(), got.Links())
	}
}

func TestObserverRecordsEachKindOfMetric(t *testing.T) {
	reader := metric.NewManualReader()
	o, err := outboxotel.NewObserver(metric.NewMeterProvider(metric.WithReader(reader)))
	check(t, err)
	for _, v := range []float64{2, 3} {
		o.Observe(outboxmetric.Published.With(v, "orders", "order.placed@1"))
		o.Observe(outboxmetric.PublishTime.With(v, "orders"))
		o.Observe(outboxmetric.Lag.With(v, "stock"))
		o.Observe(outboxmetric.Lag.With(v))
	}
	var all metricdata.ResourceMetrics
	check(t, reader.Collect(t.Context(), &all))
	m := all.ScopeMetrics[0].Metrics
	counter := m[0].Data.(metricdata.Sum[float64]).DataPoints[0]
	got := fmt.Sprint(counter.Attributes.Encoded(attribute.DefaultEncoder()), " ", counter.Value,
		m[1].Data.(metricdata.Histogram[float64]).DataPoints[0].Count,
		m[2].Data.(metricdata.Gauge[float64]).DataPoints[0].Value)
	if want := "topic=orders,type=order.placed@1 5 2 3"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
