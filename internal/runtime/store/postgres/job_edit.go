package postgres

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func (q jobQueries) latest() *queries                                      { return q.db }
func (jobQueries) Locate(_ context.Context, _, _ outbox.ID) (int64, error) { return 0, nil }

func (d jobDB) Spare() bool { return d.s.pool.hasSpare() }

func (d jobDB) Overflow(ctx context.Context, read jobstore.Read) error {
	return d.s.overflow.Use(ctx, d.s.pool.openOverflow, read)
}

func (q jobQueries) Guard(ctx context.Context, lock int) (jobstore.Guard, error) {
	r, err := q.db.GuardJob(ctx, toInt(lock))
	if err != nil {
		return jobstore.Guard{}, q.s.failed("jobs: enqueue", err)
	}
	return jobstore.Guard{Locked: r.Locked, Snapshot: r.HasSnapshot, PlacesAtCommit: true}, nil
}

func (q jobQueries) GuardsHeld(ctx context.Context, lock int) (int, error) {
	n, err := q.db.CountJobGuards(ctx, toInt(lock))
	return int(n), q.s.failed("jobs: enqueue", err)
}

func (q jobQueries) Offer(ctx context.Context, j jobstore.NewJob) (bool, error) {
	return adapter.OfferJob(func(statement string) error {
		_, err := q.conn.Exec(ctx, statement)
		return q.s.failed("jobs: enqueue", err)
	}, func() (bool, error) { return q.Insert(ctx, j) })
}

func (q jobQueries) NoWait(ctx context.Context, _ outbox.ID) error {
	return q.s.failed("jobs: update", q.db.LimitJobLockWait(ctx))
}

func (q jobQueries) Save(ctx context.Context, r *jobstore.Record, _ outbox.ID) error {
	return adapter.JobBusy(q.save(ctx, r))
}

func (q jobQueries) InsertMany(ctx context.Context, all []jobstore.NewJob) error {
	j := newJob(all[0])
	return q.s.failed("jobs: enqueue", q.db.InsertJobs(ctx, outboxdb.InsertJobsParams{
		Queue: j.Queue, Type: j.Type, Version: j.Version, Priority: j.Priority,
		RetentionUs: j.RetentionUs, DueAt: j.DueAt, DelayUs: j.DelayUs,
		Ids:      adapter.Map(all, func(j jobstore.NewJob) string { return toTextID(j.ID) }),
		Keys:     adapter.Map(all, func(j jobstore.NewJob) string { return j.Key }),
		Payloads: adapter.Map(all, func(j jobstore.NewJob) []byte { return j.Payload }),
		Headers:  adapter.Map(all, func(j jobstore.NewJob) string { return j.Headers }),
	}))
}

func (q jobQueries) MayReadTracked(ctx context.Context) (bool, error) {
	allowed, err := q.db.MayReadTrackedJobs(ctx)
	return allowed, q.s.failed("jobs: read", err)
}
