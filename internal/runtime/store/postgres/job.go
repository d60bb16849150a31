package postgres

import (
	"cmp"
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
)

func (jobDB) SingleWriter() bool                         { return false }
func (jobDB) checkTx(context.Context, transaction) error { return nil }

func (d jobDB) Check(ctx context.Context) error {
	server, describeErr := d.s.describe(ctx)
	server.Hidden, server.OutboxDenied = "", false // a runner reads none of the relay's tables
	usable, err := d.db.JobTablesUsable(ctx)
	return d.s.failed("jobs",
		cmp.Or(describeErr, server.Check(d.s.settings.Service), err,
			adapter.CheckJobTables(usable)))
}

func (d jobDB) Probe(ctx context.Context, probes []jobstore.Probe) ([]jobstore.Hit, error) {
	var q outboxdb.ProbeJobsParams
	for _, p := range probes {
		q.Queues, q.States = append(q.Queues, p.Queue), append(q.States, string(p.State))
		q.Priorities = append(q.Priorities, toInt(p.Priority))
		q.FromsUs = append(q.FromsUs, p.From.Microseconds())
		q.TosUs = append(q.TosUs, p.To.Microseconds())
	}
	rows, err := d.db.ProbeJobs(ctx, q)
	return adapter.Map(rows, func(r *outboxdb.ProbeJobsRow) jobstore.Hit {
		at := jobstore.Position{At: r.AvailableAt, Seq: r.Seq}
		return jobstore.Hit{Probe: int(r.N) - 1, Position: at}
	}), d.s.failed("jobs: look for work", err)
}

func (q jobQueries) IndexReads(ctx context.Context) (int64, error) {
	n, err := q.db.CountJobIndexReads(ctx)
	return n, q.s.failed("jobs: claim", err)
}

func (q jobQueries) LocateJob(ctx context.Context, job jobstore.Ref) ([]string, error) {
	return q.db.LocateJob(ctx, outboxdb.LocateJobParams{Seq: job.Seq, Fence: job.Fence})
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
