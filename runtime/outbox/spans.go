package outbox

import (
	"context"
	"maps"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/tracing"
)

// traceEnqueued records a span for each row and stores its context in the row's headers. It keeps a
// traceparent that the caller set with WithHeader.
func traceEnqueued[E Event](
	ctx context.Context, events []E, rows []storage.Row, given map[string]string,
) {
	tracer := tracing.Current()
	if tracer == nil || given[eventstore.HeaderTraceparent] != Traceparent(ctx) {
		return
	}
	for i := range rows {
		r := &rows[i]
		_, span := tracer.Start(ctx, tracing.Operation{
			Kind: tracing.Enqueue, Destination: r.Topic, Messages: []tracing.Message{{
				ID: r.ID, Type: r.Type, Version: int(r.Version),
				Context: tracing.FromHeaders(given),
			}},
		})
		if span == nil {
			continue
		}
		r.Headers = tracedHeaders(events[i], r.Headers, given, span.Context())
		span.End(tracing.Result{})
	}
}

// tracedHeaders adds a trace context to the encoded headers of an event.
func tracedHeaders(e Event, encoded []byte, given map[string]string, c tracing.Context) []byte {
	if encoded == nil && c.Tracestate == "" && len(c.Traceparent) == traceparentBytes &&
		isTraceparent(c.Traceparent) {
		return []byte(`{"traceparent":"` + c.Traceparent + `"}`) // hex digits need no escaping
	}
	o := enqueueOptions{headers: maps.Clone(given)}
	WithHeader(eventstore.HeaderTraceparent, c.Traceparent)(&o)
	if c.Tracestate != "" {
		WithHeader("tracestate", c.Tracestate)(&o)
	}
	// The other headers are known to be valid, and trace headers never cause an error.
	common, _ := encodeHeaders(o.headers)
	encoded, _ = headersOf(e, o.headers, common)
	return encoded
}

var publishFailures = map[ledger.Result]string{
	ledger.NotTried: "not tried", ledger.Unreachable: "unreachable", ledger.Silent: "timeout",
	ledger.Refused: "refused", ledger.Impossible: "permanent",
}

// startSpan starts the span of an attempt. The span is nil if tracing is off, or if the lease is
// too short for a publish.
func (w worker) startSpan(ctx context.Context, a *ledger.Attempt) (context.Context, tracing.Span) {
	tracer := tracing.Current()
	if tracer == nil || !w.mayPublish(ctx) {
		return ctx, nil
	}
	messages := make([]tracing.Message, len(a.Events))
	for i, e := range a.Events {
		messages[i] = tracing.Message{
			ID: e.ID, Type: e.Type, Version: int(e.Version),
			Context: tracing.FromHeaders(e.Headers),
		}
	}
	return tracer.Start(ctx, tracing.Operation{
		Kind: tracing.Publish, Destination: a.Events[0].Topic, Messages: messages,
	})
}

func firstFailure(outcomes []ledger.Outcome) tracing.Result {
	for _, o := range outcomes {
		if o.Result != ledger.Acknowledged {
			return tracing.Result{Outcome: publishFailures[o.Result], Failed: true}
		}
	}
	return tracing.Result{}
}
