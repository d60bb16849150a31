package survey

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/census"
	"github.com/outboxgen/outboxgen/internal/runtime/jobrows"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// countJobs returns the backlog of a store with jobs. The limit is as for census.Count.
func (r *Reader) countJobs(ctx context.Context, limit int) ([]jobs.Backlog, error) {
	counted := *r.store
	counted.Jobs = jobrows.Counted{DB: r.store.Jobs, Census: &r.census, Limit: limit}
	return jobs.OperatorOf(&counted).Count(ctx, 0)
}

// parkedReuse is the least time between full counts of parked messages, which change slowly.
const parkedReuse = 2 * time.Minute

// countMessages counts messages by f's consumer and state, in a store with an inbox. The limit is
// as for census.Count.
func (r *Reader) countMessages(
	ctx context.Context, f inboxstore.Filter, limit int,
) (consumerstore.CountDeadMessagesResult, error) {
	reuse := parkedReuse
	if f.State == inboxstore.StateWaiting {
		reuse = 0
	}
	subject := fmt.Sprint("messages ", f.Consumer, " ", f.State)
	return census.CountAtMostEvery(ctx, &r.census, reuse, subject, limit,
		func(ctx context.Context, limit int) (_ consumerstore.CountDeadMessagesResult, rows int,
			_ error) {
			found, err := r.store.Inbox.CountDeadMessages(ctx,
				consumerstore.CountDeadMessagesParams{Filter: f, Limit: limit})
			for _, c := range found.Counts {
				rows += c.Messages
			}
			return found, rows, err
		})
}

func (r *Reader) countStoredEvents(
	ctx context.Context, state eventstore.State, limit int,
) ([]eventstore.EventCount, error) {
	return census.Count(ctx, &r.census, string(state)+" events", limit,
		func(ctx context.Context, limit int) (_ []eventstore.EventCount, rows int, _ error) {
			found, err := r.store.CountEvents(ctx,
				eventstore.CountEventsParams{State: state, Limit: limit})
			for _, c := range found.Counts {
				rows += c.Events
			}
			return found.Counts, rows, err
		})
}

// ContinueCountsDuring lets slow counts continue in the background until ctx ends.
func (r *Reader) ContinueCountsDuring(ctx context.Context) { r.census.ContinueDuring(ctx) }

// WithLimitedCounts returns a reader of the same service that counts no rows beyond Survey.Limit.
func (r *Reader) WithLimitedCounts() *Reader {
	limited := NewReader(r.store, r.ConsumerNames())
	limited.Service, limited.census.LimitedOnly = r.Service, true
	return limited
}

// Monitored lists the consumers and queues whose backlog gauges a service's monitor has set in its
// last measurement. An inbox or a job runner leaves those gauges to the monitor, so that each has
// one writer. It sets them itself if the monitor has yet to start, or cannot read their tables.
// The zero value is empty, and it is safe for concurrent use.
type Monitored struct{ subjects atomic.Pointer[[]string] }

// Set replaces the list. A subject is "consumer NAME" or "queue NAME".
func (m *Monitored) Set(subjects []string) { m.subjects.Store(&subjects) }

// IsMonitored reports whether a subject is in the list. Inboxes and job runners look for this
// method in their observers.
func (m *Monitored) IsMonitored(subject string) bool {
	subjects := m.subjects.Load()
	return subjects != nil && slices.Contains(*subjects, subject)
}
