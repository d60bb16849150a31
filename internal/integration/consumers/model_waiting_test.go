package consumers_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func (m *model[Tx]) newRetrier(i *inbox.Inbox[Tx]) *inbox.Retrier {
	return inbox.NewRetrier(i, inbox.RetryConfig{
		MaxMessages: m.room,
		Attempt: func(
			ctx context.Context, event *outbox.Message, _ int,
		) (inbox.Outcome, time.Duration, error) {
			defer m.byID[event.RecordID()].enter()()
			outcome, err := i.Handle(ctx, event)
			m.noteOutcome(m.byID[event.RecordID()], outcome)
			return outcome, time.Hour, err
		},
	})
}

func (m *model[Tx]) noteOutcome(f *fact, outcome inbox.Outcome) {
	if outcome != inbox.OutcomeParked || f.parked.Load() { // its versions are parked together
		return
	}
	committed := slices.Contains(column(m.T, m.db, "SELECT n FROM effect"), f.n)
	if f.parked.Store(true); f.chargeable() == 0 && !(committed && m.config.Set > 0) {
		m.Errorf("overcharged: event %d was parked without a failure", f.n)
	}
	if m.config.OnFailure == inbox.PolicyBlock && !committed {
		m.Errorf("order: event %d was parked instead of blocking its key", f.n)
	}
}

// retry runs the replicas' retries beside a round's deliveries. Each ends all delays and leases
// first, so both can work on one key.
func (m *model[Tx]) retry(ctx context.Context, running *sync.WaitGroup) {
	for _, r := range m.retriers {
		if m.oneIn(3) {
			continue
		}
		running.Go(func() {
			// A deadlock only postpones the retries.
			_, _ = m.db.ExecContext(ctx, "UPDATE inbox_hold SET due_at = due_at - "+m.month)
			_ = r.RunOnce(ctx)
		})
	}
}

// save stores a failed message and its successors, and returns their number.
func (m *model[Tx]) save(
	ctx context.Context, replica int, q *queued, cause error, queue []*queued,
) int {
	_, before := m.offered.Swap(q.Key, true)
	var next []*outbox.Message
	for _, later := range queue {
		next = append(next, &later.Message)
	}
	n, _ := m.retriers[replica].Store(ctx, &q.Message, cause, time.Hour, next...)
	// A claim also reports ErrHeld if a killed session's lock ends between its two statements.
	// Store then finds no hold, and the message is redelivered.
	if !before && errors.Is(cause, inbox.ErrHeld) && n > 0 {
		m.Errorf("isolation: key %s is held, but none of its messages was stored", q.Key)
	}
	return n
}

// acknowledgeStored sometimes loses the last acknowledgements.
func (m *model[Tx]) acknowledgeStored(key, n int) {
	for _, q := range m.queues[key][:n] {
		m.byID[q.RecordID()].acknowledged = true
	}
	if m.stored += n; n > 0 && m.oneIn(5) {
		n = m.random.IntN(n)
	}
	m.queues[key] = m.queues[key][n:]
}

// checkHeld: every waiting message has a hold through which it will be retried.
func (m *model[Tx]) checkHeld(all []inbox.DeadMessage) {
	checked := map[string]bool{}
	for _, d := range all {
		if !d.Waiting() || checked[d.Key] {
			continue
		}
		checked[d.Key] = true
		const holds = "SELECT 1 FROM inbox_hold h WHERE h.key = '\n%s' AND h.head <= %d"
		if len(column(m.T, m.db, fmt.Sprintf(holds, d.Key, d.Number))) != 1 {
			m.Errorf("progress: event %d waits without a hold", m.byID[d.RecordID()].n)
		}
	}
}

// checkReleased: no key stays held once its messages are gone, even without the passing of time.
func (m *model[Tx]) checkReleased() {
	m.upkeep()
	must(m.T, m.retriers[0].RunOnce(m.Context()))
	equal(m.T, "holds", column(m.T, m.db, "SELECT head FROM inbox_hold"), "[]")
	// A consumer that parks at the first failure stores only unknown versions, and may meet none.
	if m.room < 0 || m.config.MaxAttempts != 1 || m.config.OnFailure != inbox.PolicyPark {
		equal(m.T, "messages were stored", m.stored > 0, m.room > 0)
	}
}
