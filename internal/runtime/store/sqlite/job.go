package sqlite

import (
	"context"
	"database/sql"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func (jobDB) SingleWriter() bool                              { return true }
func (d jobDB) checkTx(ctx context.Context, tx *sql.Tx) error { return d.s.insert(ctx, tx, nil) }

func (d jobDB) Check(ctx context.Context) error {
	return d.s.failed("jobs", d.s.inspect(ctx))
}

func (d jobDB) Transact(
	ctx context.Context, _ time.Duration, f func(jobstore.Statements) error,
) error {
	return d.s.file.Transact(ctx, func(tx *sql.Tx) error { return f(d.s.jobsIn(tx)) })
}

func (d jobDB) Reserve(ctx context.Context) (jobstore.Reserved, error) {
	return d.s.file.ReserveForJobs(ctx,
		func(tx *sql.Tx) jobstore.Statements { return d.s.jobsIn(tx) })
}

func (d jobDB) Handle(ctx context.Context, h jobstore.Handler) error {
	return d.s.file.RunJob(ctx, h.Run, func(tx *sql.Tx) error { return h.Finish(d.s.jobsIn(tx)) })
}

func (q jobQueries) latest() *queries                                      { return q.db }
func (jobQueries) NoWait(context.Context, outbox.ID) error                 { return nil }
func (jobQueries) Locate(_ context.Context, _, _ outbox.ID) (int64, error) { return 0, nil }

func (jobQueries) Guard(context.Context, int) (jobstore.Guard, error) {
	return jobstore.Guard{Locked: true, Alone: true}, nil
}

func (q jobQueries) Offer(ctx context.Context, j jobstore.NewJob) (bool, error) {
	return q.Insert(ctx, j)
}

func (q jobQueries) Save(ctx context.Context, r *jobstore.Record, _ outbox.ID) error {
	return q.save(ctx, r)
}

func (q jobQueries) InsertMany(ctx context.Context, all []jobstore.NewJob) error {
	for _, j := range all {
		if _, err := q.Insert(ctx, j); err != nil {
			return err
		}
	}
	return nil
}

func (d jobDB) Spare() bool { return d.s.pool != nil }
