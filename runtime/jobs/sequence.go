package jobs

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgcatalog"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// dataMove is what a runner knows about a copy of the jobs that left their sequence behind.
type dataMove struct {
	overtaken atomic.Bool // a new job precedes a copied job of its key

	checking waits.Mutex
	// at is the time of the newest copied job. The runner keeps the time until the order is right,
	// because the table shows no move once enqueues have taken the sequence past the copied jobs.
	at time.Time
}

// checkSequence stops the queues that have keys while a key's new jobs would run before its copied
// jobs. Other queues promise no order.
func (r *Runner) checkSequence(ctx context.Context) error {
	if !slices.ContainsFunc(r.queues, (*queue).hasKeys) {
		return nil
	}
	all, err := pgcatalog.Sequences(ctx, r.store.Postgres)
	i := slices.IndexFunc(all, pgcatalog.Sequence.NumbersJobs)
	if i < 0 || !all[i].Readable {
		return err
	}
	sequence, store, m := all[i], r.store.Postgres, &r.dataMove
	m.checking.Lock()
	defer m.checking.Unlock()
	behind, err := sequence.IsBehind(ctx, store)
	if err != nil || !behind && m.at.IsZero() {
		return err
	}
	order, err := sequence.Examine(ctx, store, m.at, 0)
	if err != nil {
		return err
	}
	overtaken := order.Overtaken > 0
	m.at = order.MovedAt
	if !behind && !overtaken {
		m.at = time.Time{}
	}
	wasOvertaken := m.overtaken.Swap(overtaken)
	if overtaken && !wasOvertaken {
		r.config.Logger.ErrorContext(ctx, "jobs: the data has moved, and new jobs precede copied "+
			"ones; queues with keys wait until you run the sequences command")
	}
	return nil
}

func (q *queue) hasKeys() bool {
	return slices.ContainsFunc(q.Routes, func(r Route) bool { return r.Type.Keyed })
}

// warnOfSequences is for a runner without a service, which would check the sequences itself.
func (r *Runner) warnOfSequences(ctx context.Context) {
	if env.From(ctx).Readiness != nil {
		return
	}
	r.logError(ctx, r.call(ctx, func(ctx context.Context) error {
		behind, err := pgcatalog.Behind(ctx, r.store.Postgres)
		for _, s := range behind {
			r.config.Logger.ErrorContext(ctx, "jobs: "+s.Problem()+"; run the sequences command")
		}
		return err
	}))
}
