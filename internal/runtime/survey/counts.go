package survey

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/census"
	"github.com/outboxgen/outboxgen/internal/runtime/jobrows"
	"github.com/outboxgen/outboxgen/internal/runtime/store/contract"
	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// countJobs returns the backlog of a store with jobs. The limit is as for census.Count.
func (r *Reader) countJobs(ctx context.Context, limit int) ([]jobstore.Backlog, error) {
	store := contract.Of(r.store).Jobs
	db := jobrows.Counted{DB: store.JobStore(), Census: &r.census, Limit: limit}
	return jobs.OperatorOf(countedJobs{store, db}).Count(ctx, 0)
}

type countedJobs struct {
	jobs.Store
	db jobstore.DB
}

func (s countedJobs) JobStore() jobstore.DB { return s.db }

// parkedReuse is the least time between full counts of parked messages, which change slowly.
const parkedReuse = 2 * time.Minute

// countMessages counts messages by f's consumer and state, in a store with an inbox. The limit is
// as for census.Count.
func (r *Reader) countMessages(
	ctx context.Context, f inboxstore.Filter, limit int,
) (inboxstore.CountDeadMessagesResult, error) {
	reuse := parkedReuse
	if f.State == inboxstore.StateWaiting {
		reuse = 0
	}
	subject := fmt.Sprint("messages ", f.Consumer, " ", f.State)
	return census.CountAtMostEvery(ctx, &r.census, reuse, subject, limit,
		func(ctx context.Context, limit int) (_ inboxstore.CountDeadMessagesResult, rows int,
			_ error) {
			found, err := r.store.(inboxstore.Operator).CountDeadMessages(ctx,
				inboxstore.CountDeadMessagesParams{Filter: f, Limit: limit})
			for _, c := range found.Counts {
				rows += c.Messages
			}
			return found, rows, err
		})
}

func (r *Reader) countStoredEvents(
	ctx context.Context, state storage.State, limit int,
) ([]storage.EventCount, error) {
	return census.Count(ctx, &r.census, string(state)+" events", limit,
		func(ctx context.Context, limit int) (_ []storage.EventCount, rows int, _ error) {
			found, err := r.store.CountEvents(ctx,
				storage.CountEventsParams{State: state, Limit: limit})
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
