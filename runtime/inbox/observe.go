package inbox

import (
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Observe reports the outcome of each delivery to o and returns the inbox. Call it before the inbox
// handles messages.
func (i *Inbox[Tx]) Observe(o metrics.Observer) *Inbox[Tx] {
	i.observer = o
	return i
}

// measure measures a delivery that began to be handled at a time.
func (i *Inbox[Tx]) measure(m *outbox.Message, began time.Time, outcome Outcome, err error) {
	typeName := m.TypeName()
	if _, known := i.routes[typeName]; !known {
		typeName = "other" // whoever publishes to the topic can choose any
	}
	i.observer.Observe(metrics.Handled.With(1, i.consumer, typeName, outcomeLabel(outcome, err)))
	if outcome == OutcomeApplied {
		i.observer.Observe(
			metrics.HandleTime.With(time.Since(began).Seconds(), i.consumer, typeName))
	}
}

// outcomeLabel tells deliveries that only come too early from those that failed.
func outcomeLabel(outcome Outcome, err error) string {
	switch {
	case errors.Is(err, ErrInFlight):
		return "in flight"
	case errors.Is(err, ErrUnknownVersion):
		return "unknown version"
	default:
		return outcome.String()
	}
}

// maxDeadCount limits the work of counting dead messages.
const maxDeadCount = 10_000

// measureDead sets the gauges of the dead inbox, to zero if it is empty.
func (i *Inbox[Tx]) measureDead(ctx context.Context) error {
	if i.observer == nil {
		return nil
	}
	r, err := inTime(ctx, recordTimeout, i.store.CountDeadMessages,
		CountDeadMessagesParams{Filter: Filter{Consumer: i.consumer}, Limit: maxDeadCount})
	if err != nil {
		return err
	}
	var dead, blocking int
	for _, c := range r.Counts {
		dead, blocking = dead+c.Messages, blocking+c.Blocking
	}
	i.observer.Observe(metrics.DeadMessages.With(float64(dead), i.consumer))
	i.observer.Observe(metrics.BlockingMessages.With(float64(blocking), i.consumer))
	return nil
}
