package sqlite

import (
	"context"
	"database/sql"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// jobDB implements jobstore.DB.
type jobDB struct{ jobQueries }

// jobQueries implements jobstore.Statements, Editor and Seeker.
type jobQueries struct {
	sqlstore.JobStatements
	s *engine
}

func (q jobQueries) Editor() jobstore.Editor { return q }
func (q jobQueries) Seeker() jobstore.Seeker { return q }

func (s *engine) Jobs() jobstore.DB {
	q := s.jobsWith(s.db)
	q.IsPool = true
	return jobDB{q}
}

func (s *engine) jobsIn(tx *sql.Tx) jobQueries { return s.jobsWith(s.queriesOn(tx)) }

func (s *engine) jobsWith(db *operations) jobQueries {
	return jobQueries{Engine: s, DB: db, s: s}
}

func (d jobDB) In(ctx context.Context, tx any) (jobstore.Statements, error) {
	if err := d.s.CheckType(tx); err != nil {
		return nil, err
	}
	return d.s.jobsIn(tx.(*sql.Tx)), d.s.Insert(ctx, tx, nil) // which checks tx
}

func (jobDB) SingleWriter() bool { return true }

func (d jobDB) Check(ctx context.Context) error {
	return d.s.failed("jobs", d.s.Inspect(ctx))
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

func (jobQueries) NoWait(context.Context, storage.ID) error                 { return nil }
func (jobQueries) Locate(_ context.Context, _, _ storage.ID) (int64, error) { return 0, nil }

func (jobQueries) Guard(context.Context, int) (jobstore.Guard, error) {
	return jobstore.Guard{Locked: true, Alone: true}, nil
}

func (q jobQueries) Offer(ctx context.Context, j jobstore.NewJob) (bool, error) {
	return q.Insert(ctx, j)
}

func (q jobQueries) Save(ctx context.Context, r *jobstore.Record, _ storage.ID) error {
	return q.SaveRow(ctx, r)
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
