package mysql

import (
	"context"
	"database/sql"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/innodb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
)

// jobDB implements jobstore.DB.
type jobDB struct{ jobQueries }

// jobQueries implements jobstore.Statements, Editor and Seeker.
type jobQueries struct {
	sqlstore.JobStatements
	s    *engine
	db   *operations // the same as DB
	conn query.Conn  // nil on the pool
}

func (q jobQueries) Editor() jobstore.Editor { return q }
func (q jobQueries) Seeker() jobstore.Seeker { return q }

func (s *engine) Jobs() jobstore.DB {
	return jobDB{jobQueries{Engine: s, DB: s.db, IsPool: true, s: s, db: s.db}}
}

func (s *engine) jobsIn(conn query.Conn) jobQueries {
	q := jobQueries{Engine: s, s: s, db: s.queriesOn(conn), conn: conn}
	q.DB = q.db
	q.Latest = func() sqlstore.Queries { return s.queriesOn(innodb.Latest{Querier: conn}) }
	return q
}

func (d jobDB) In(ctx context.Context, tx any) (jobstore.Statements, error) {
	if err := d.s.CheckType(tx); err != nil {
		return nil, err
	}
	return d.s.jobsIn(tx.(*sql.Tx)), d.s.server.CheckTx(ctx, tx.(*sql.Tx))
}

func (jobDB) SingleWriter() bool { return false }

func (d jobDB) Check(ctx context.Context) error {
	return d.s.failed("jobs", d.s.Inspect(ctx))
}

func (d jobDB) on(conn innodb.Querier) jobstore.Statements { return d.s.jobsIn(conn) }

func (q jobQueries) LockKeys(ctx context.Context, keys []ordering.Key) error {
	return q.s.failed("jobs: enqueue", q.s.keyLocks.OrderJobs(ctx, q.db.conn.Querier, keys))
}

func (d jobDB) PruneKeyLocks(ctx context.Context) error {
	return d.s.failed("jobs: prune the locks of keys", d.s.server.PruneKeyLocks(ctx))
}

func (d jobDB) Transact(
	ctx context.Context, idle time.Duration, f func(jobstore.Statements) error,
) error {
	return d.s.server.WriteOnce(ctx, idle, func(c innodb.Querier) error { return f(d.s.jobsIn(c)) })
}

func (d jobDB) Reserve(ctx context.Context) (jobstore.Reserved, error) {
	return d.s.server.Reserve(ctx, d.on)
}

func (d jobDB) Handle(ctx context.Context, h jobstore.Handler) error {
	return d.s.server.RunJob(ctx, h, d.on)
}

// MySQL has no RETURNING, so the following operations select their rows and then change them.

func (db *operations) ClaimJobs(
	ctx context.Context, q query.ClaimJobsParams,
) ([]*query.ClaimJobsRow, error) {
	rows, err := db.Queries.ClaimJobs(ctx, q)
	if err == nil {
		rows, err = startable(ctx, db, rows, func(r *query.ClaimJobsRow) int64 { return r.Seq })
	}
	if len(rows) == 0 {
		return nil, err
	}
	seqs := convert.Map(rows, func(r *query.ClaimJobsRow) int64 { return r.Seq })
	return rows, db.MarkJobsRunning(ctx,
		queries.MarkJobsRunningParams{
			Fence: q.Fence, LeaseEnd: rows[0].AvailableAt.UnixMicro(), Seqs: seqs,
		})
}

func (db *operations) StartJobs(
	ctx context.Context, q query.StartJobsParams,
) ([]*query.StartJobsRow, error) {
	rows, err := db.Queries.StartJobs(ctx, q)
	if err == nil {
		rows, err = startable(ctx, db, rows, func(r *query.StartJobsRow) int64 { return r.Seq })
	}
	q.Seqs = convert.Map(rows, func(r *query.StartJobsRow) int64 { return r.Seq })
	if len(rows) == 0 {
		return nil, err
	}
	return rows, db.MarkJobsRunning(ctx,
		queries.MarkJobsRunningParams{
			Fence: q.Fence, LeaseEnd: rows[0].AvailableAt.UnixMicro(), Seqs: q.Seqs,
		})
}

func (db *operations) ListJobCandidates(
	ctx context.Context, q query.ListJobCandidatesParams,
) ([]*query.ListJobCandidatesRow, error) {
	rows, err := db.Queries.ListJobCandidates(ctx, q)
	if len(rows) == 0 {
		return nil, err
	}
	blocked, err := db.FindBlockedJobs(ctx,
		convert.Map(rows, func(r *query.ListJobCandidatesRow) int64 { return r.Seq }))
	for _, r := range rows {
		_, found := slices.BinarySearch(blocked, r.Seq)
		r.Blocked = found
	}
	return rows, err
}

func (db *operations) MoveJobs(ctx context.Context, q query.MoveJobsParams) (_ []int64, err error) {
	var keys uniqueKeys
	if !q.Unfinished {
		if q.Seqs, keys, err = db.tryKeys(ctx, q.Seqs, "pending", "unfinished"); err != nil {
			return nil, err
		}
	}
	q.Seqs, err = db.LockJobs(ctx, queries.LockJobsParams{
		Seqs: q.Seqs, Fences: q.Fences, FromState: q.FromState, AnyTime: q.AnyTime,
	})
	q.AnyTime = true
	if len(q.Seqs) > 0 {
		err = db.Queries.MoveJobs(ctx, q)
	}
	if err != nil {
		return nil, err
	}
	return q.Seqs, db.releaseKeys(ctx, keys, q.Seqs)
}

func (db *operations) DeleteJobs(ctx context.Context, q query.DeleteJobsParams) ([]int64, error) {
	free, keys, err := db.tryKeys(ctx, q.Seqs, "pending", "unfinished", "period")
	if q.Seqs = free; err != nil {
		return nil, err
	}
	seqs, err := db.Queries.DeleteJobs(ctx, q)
	if err == nil {
		conn := db.conn
		conn.Prefix = db.jobPrefix
		_, err = conn.Delete(ctx, "job", "seq", seqs, nil)
	}
	if err != nil {
		return nil, err
	}
	return seqs, db.releaseKeys(ctx, keys, seqs)
}

// Enqueuers lock a unique key before its job. Runners do the same, or skip the key if it is locked.
