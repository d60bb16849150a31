package postgres

import (
	"context"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func (jobQueries) Locate(_ context.Context, _, _ storage.ID) (int64, error) { return 0, nil }

func (d jobDB) Spare() bool { return d.s.pool.hasSpare() }

func (d jobDB) Overflow(ctx context.Context, read jobstore.Read) error {
	return d.s.overflow.Use(ctx, d.s.pool.openOverflow, read)
}

func (q jobQueries) Guard(ctx context.Context, lock int) (jobstore.Guard, error) {
	r, err := q.db.GuardJob(ctx, lock)
	if err != nil {
		return jobstore.Guard{}, q.s.failed("jobs: enqueue", err)
	}
	return jobstore.Guard{Locked: r.Locked, Snapshot: r.HasSnapshot, PlacesAtCommit: true}, nil
}

func (q jobQueries) GuardsHeld(ctx context.Context, lock int) (int, error) {
	n, err := q.db.CountJobGuards(ctx, lock)
	return int(n), q.s.failed("jobs: enqueue", err)
}

func (q jobQueries) Offer(ctx context.Context, j jobstore.NewJob) (bool, error) {
	return offerJob(func(statement string) error {
		_, err := q.conn.Exec(ctx, statement)
		return q.s.failed("jobs: enqueue", err)
	}, func() (bool, error) { return q.Insert(ctx, j) })
}

func (q jobQueries) NoWait(ctx context.Context, _ storage.ID) error {
	return q.s.failed("jobs: update", q.db.LimitJobLockWait(ctx))
}

func (q jobQueries) Save(ctx context.Context, r *jobstore.Record, _ storage.ID) error {
	return markBusy(q.SaveRow(ctx, r))
}

func (q jobQueries) InsertMany(ctx context.Context, all []jobstore.NewJob) error {
	j := sqlstore.JobParams(all[0])
	return q.s.failed("jobs: enqueue", q.db.InsertJobs(ctx, queries.InsertJobsParams{
		Queue: j.Queue, Type: j.Type, Version: j.Version, Priority: j.Priority,
		RetentionUs: j.RetentionUs, DueAt: j.DueAt, DelayUs: j.DelayUs,
		Ids:        convert.Map(all, func(j jobstore.NewJob) string { return j.ID.String() }),
		Keys:       convert.Map(all, func(j jobstore.NewJob) string { return j.Key }),
		KeyTenants: convert.Map(all, func(j jobstore.NewJob) string { return j.KeyTenant }),
		Payloads:   convert.Map(all, func(j jobstore.NewJob) []byte { return j.Payload }),
		Headers:    convert.Map(all, func(j jobstore.NewJob) string { return j.Headers }),
	}))
}

func (q jobQueries) HasHold(ctx context.Context, job jobstore.Ref) (bool, error) {
	allowed, err := q.db.MayReadJobHolds(ctx)
	if err != nil {
		return false, q.s.failed("jobs: find a held key", err)
	}
	if !allowed {
		return false, jobstore.ErrHoldsDenied
	}
	return q.JobStatements.HasHold(ctx, job)
}

func (q jobQueries) MayReadTracked(ctx context.Context) (bool, error) {
	allowed, err := q.db.MayReadTrackedJobs(ctx)
	return allowed, q.s.failed("jobs: read", err)
}

// offerJob calls insert in a savepoint. Above READ COMMITTED, PostgreSQL reports a conflict with a
// newer row as a serialisation failure, even with ON CONFLICT DO NOTHING.
func offerJob(exec func(statement string) error, insert func() (bool, error)) (bool, error) {
	if err := exec("SAVEPOINT outboxgen_job"); err != nil {
		return false, err
	}
	inserted, err := insert()
	if handlertx.SQLState(err) == "40001" {
		err = exec("ROLLBACK TO SAVEPOINT outboxgen_job")
	}
	if err != nil {
		return false, err
	}
	return inserted, exec("RELEASE SAVEPOINT outboxgen_job")
}

// markBusy marks PostgreSQL's unique violations and lock timeouts as jobstore.ErrBusy.
func markBusy(err error) error {
	if code := handlertx.SQLState(err); code == "23505" || code == "55P03" {
		return fmt.Errorf("%w: %w", jobstore.ErrBusy, err)
	}
	return err
}
