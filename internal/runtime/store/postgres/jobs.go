package postgres

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
)

// jobDB implements jobstore.DB.
type jobDB struct{ jobQueries }

// jobQueries implements jobstore.Statements, Editor and Seeker.
type jobQueries struct {
	sqlstore.JobStatements
	s    *engine
	db   operations   // the same as DB
	conn queries.Conn // nil on the pool
}

func (q jobQueries) Editor() jobstore.Editor { return q }
func (q jobQueries) Seeker() jobstore.Seeker { return q }

// The store can pin a job's row; see jobstore.Handler.Pinned.
var _ handlertx.Pinner = jobQueries{}

func (s *engine) Jobs() jobstore.DB {
	return jobDB{jobQueries{Engine: s, DB: s.db, s: s, db: s.db}}
}

func (s *engine) jobsIn(conn queries.Conn) jobQueries {
	db := s.queriesOn(conn)
	return jobQueries{Engine: s, DB: db, s: s, db: db, conn: conn}
}

func (d jobDB) In(_ context.Context, tx any) (jobstore.Statements, error) {
	if err := d.s.CheckType(tx); err != nil {
		return nil, err
	}
	return d.s.jobsIn(d.s.pool.connOf(tx)), nil
}

func (jobDB) SingleWriter() bool { return false }

func (d jobDB) Check(ctx context.Context) error {
	server, describeErr := d.s.describe(ctx)
	server.Hidden, server.OutboxDenied = "", false // a runner reads none of the relay's tables
	usable, err := d.db.JobTablesUsable(ctx)
	return d.s.failed("jobs",
		cmp.Or(describeErr, server.Check(d.s.Settings.Service), err,
			checkJobTables(usable)))
}

func (d jobDB) Probe(ctx context.Context, probes []jobstore.Probe) ([]jobstore.Hit, error) {
	var q queries.ProbeJobsParams
	for _, p := range probes {
		q.Queues, q.States = append(q.Queues, p.Queue), append(q.States, string(p.State))
		q.Priorities = append(q.Priorities, int32(p.Priority))
		q.FromsUs = append(q.FromsUs, p.From.Microseconds())
		q.TosUs = append(q.TosUs, p.To.Microseconds())
	}
	rows, err := d.db.ProbeJobs(ctx, q)
	return convert.Map(rows, func(r *queries.ProbeJobsRow) jobstore.Hit {
		at := jobstore.Position{At: r.AvailableAt, Seq: r.Seq}
		return jobstore.Hit{Probe: int(r.N) - 1, Position: at}
	}), d.s.failed("jobs: look for work", err)
}

func (q jobQueries) IndexReads(ctx context.Context) (int64, error) {
	n, err := q.db.CountJobIndexReads(ctx)
	return n, q.s.failed("jobs: claim", err)
}

func (q jobQueries) LocateJob(ctx context.Context, job jobstore.Ref) ([]string, error) {
	return q.db.LocateJob(ctx, queries.LocateJobParams{Seq: job.Seq, Fence: job.Fence})
}

func (q jobQueries) PinJob(ctx context.Context, ctid string) (int64, error) {
	return q.db.PinJob(ctx, ctid)
}

func (d jobDB) Transact(
	ctx context.Context, idle time.Duration, f func(jobstore.Statements) error,
) error {
	return d.s.pool.transactJobs(ctx, idle, f)
}

func (d jobDB) Reserve(ctx context.Context) (jobstore.Reserved, error) {
	return d.s.pool.reserveForJobs(ctx)
}

func (d jobDB) Handle(ctx context.Context, h jobstore.Handler) error {
	return d.s.pool.runJob(ctx, h)
}

// checkJobTables returns an error that wraps eventstore.ErrUnusable unless usable is true.
func checkJobTables(usable bool) error {
	if usable {
		return nil
	}
	return fmt.Errorf("%w: the role needs SELECT, INSERT, UPDATE and DELETE on the tables job and "+
		"job_control, and a policy if they have row-level security", eventstore.ErrUnusable)
}
