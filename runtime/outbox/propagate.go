package outbox

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/logs"
	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// ContextWithHeader returns a context whose events and jobs carry a header, such as a request id or
// a tenant, if their catalogue lists the name under propagate. The contexts of their handlers have
// the header again. Names are case-sensitive, and an empty value removes the header.
//
// [WithHeader] takes precedence over the context, and the context over an event's headers in the
// catalogue. An enqueue fails with an [*EventError] if the value is not one line of valid UTF-8
// without surrounding spaces, or if the headers exceed [MaxHeaderBytes]. Headers are stored and
// shown as they are, so they must not hold personal data.
func ContextWithHeader(ctx context.Context, name, value string) context.Context {
	return propagation.With(ctx, name, value)
}

// HeaderFromContext returns the value that [ContextWithHeader] has set, or that the handled event
// or job carries under a propagated name. It returns "" if there is none.
//
// An external event and a scheduled job have none. The context of a set's handler has only the
// catalogue's scope, because its events may differ in the others; use the Context of each
// inbox.Delivered.
func HeaderFromContext(ctx context.Context, name string) string {
	return propagation.From(ctx)[name]
}

// withContextHeaders returns the given headers, and those of ctx that an event type propagates.
func withContextHeaders(
	ctx context.Context, t EventType, given map[string]string,
) (map[string]string, error) {
	if t.Propagate == "" {
		return given, nil
	}
	ofContext := propagation.Of(ctx)
	all, err := propagation.Add(given, ofContext, strings.Fields(t.Propagate))
	return ofContext.ForBrokers(all), err
}

// nameLargest adds the largest header to an error about the size of headers. It does so only if ctx
// has headers, because the caller of the enqueue may not know of those.
func nameLargest(ctx context.Context, err error, headers map[string]string) error {
	if !errors.Is(err, errHeaderBytes) || propagation.From(ctx) == nil {
		return err
	}
	return fmt.Errorf("%w; the largest is %q", err, propagation.Largest(headers))
}

// logOf returns the logger for the relay's lines about one event, with the event's trace and
// propagated headers. Every event of a catalogue propagates the same names, so a row of an unknown
// type has them too.
func (c *Config) logOf(m *storage.Message) *slog.Logger {
	var names []string
	propagates := func(t PayloadType) bool { return t.Propagate != "" }
	if i := slices.IndexFunc(c.Types, propagates); i >= 0 {
		names = strings.Fields(c.Types[i].Propagate)
	}
	log := c.Logger.With(logs.Origin("", m.Headers[eventstore.HeaderTraceparent])...)
	return logs.WithHeaders(log, names, m.Headers)
}
