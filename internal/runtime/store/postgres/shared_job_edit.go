package postgres

import (
	"cmp"
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func (q jobQueries) Editor() jobstore.Editor { return q }

func (q jobQueries) Inspect(ctx context.Context, id outbox.ID) (*jobstore.Record, error) {
	return q.firstRecord(jobRecords(q.db.InspectJob(ctx, toID(id))))
}

func (q jobQueries) Holder(ctx context.Context, value outbox.ID) (*jobstore.Record, error) {
	return q.firstRecord(jobRecords(q.db.FindJobHolder(ctx, toID(value))))
}

func (q jobQueries) Hold(ctx context.Context, seq int64, wait bool) (*jobstore.Record, error) {
	if wait {
		return q.firstRecord(jobRecords(q.latest().HoldJob(ctx, seq)))
	}
	return q.firstRecord(jobRecords(q.latest().TryHoldJob(ctx, seq)))
}

func (q jobQueries) Ranked(ctx context.Context, r jobstore.Range) ([]*jobstore.Record, error) {
	rows, err := q.db.RankJobs(ctx, outboxdb.RankJobsParams{
		Queue: r.Queue, State: string(r.State), Lowest: toInt(r.From), Highest: toInt(r.To),
		Count: toInt(r.Limit),
	})
	return adapter.Map(rows, jobRecord), q.s.failed("jobs: read", err)
}

func (q jobQueries) Next(ctx context.Context, k jobstore.KeyScan) (int64, error) {
	seqs, err := q.db.NextJobOfKey(ctx, outboxdb.NextJobOfKeyParams{
		Queue: k.Queue, Key: k.Key, After: k.After,
		Priority: toInt(k.ExceptPriority), Type: k.ExceptType, Bounded: toBool(k.Bounded),
	})
	return cmp.Or(seqs...), q.s.failed("jobs: read", err)
}

func (q jobQueries) Expired(
	ctx context.Context, scan jobstore.Scan, cancelled bool,
) ([]jobstore.Ref, error) {
	rows, err := q.db.ListExpiredJobs(ctx, outboxdb.ListExpiredJobsParams{
		Queue: scan.Queue, State: string(scan.State), Cancel: toBool(cancelled),
		AheadUs: scan.Ahead.Microseconds(), Count: toInt(scan.Limit),
	})
	return adapter.Map(rows, func(r *outboxdb.ListExpiredJobsRow) jobstore.Ref {
		return jobstore.Ref{Seq: r.Seq, Fence: r.Fence, Key: r.Key}
	}), q.s.failed("jobs: find expired jobs", err)
}

func (q jobQueries) save(ctx context.Context, r *jobstore.Record) error {
	return q.s.failed("jobs: update", q.latest().SaveJob(ctx, outboxdb.SaveJobParams{
		Seq: r.Seq, State: string(r.State), Outcome: string(r.Outcome), Cancel: toBool(r.Cancel),
		Priority: toInt(r.Priority), Attempts: toInt(r.Attempts), UniqueKey: toNullID(r.Unique),
		UniqueWhile: r.UniqueWhile, Headers: r.Headers, LastError: r.Error,
		AvailableAt: toTime(r.AvailableAt), RetentionUs: r.Retention.Microseconds(),
		ErrorClass: string(r.ErrorClass),
	}))
}

type jobRecordRow interface {
	outboxdb.InspectJobRow | outboxdb.FindJobHolderRow | outboxdb.HoldJobRow |
		outboxdb.TryHoldJobRow | outboxdb.RankJobsRow | outboxdb.FindTrackedJobsRow
}

func (q jobQueries) firstRecord(all []*jobstore.Record, err error) (*jobstore.Record, error) {
	return cmp.Or(all...), q.s.failed("jobs: read", err)
}

func jobRecords[R jobRecordRow](rows []*R, err error) ([]*jobstore.Record, error) {
	return adapter.Map(rows, jobRecord), err
}

func jobRecord[R jobRecordRow](row *R) *jobstore.Record {
	r := outboxdb.InspectJobRow(*row)
	return &jobstore.Record{
		Seq: r.Seq, Fence: r.Fence, Key: r.Key, Outcome: jobstore.State(r.Outcome),
		ID: fromID(r.ID), Queue: r.Queue, Type: r.Type, Now: fromTime(r.ReadAt),
		State: jobstore.State(r.State), Priority: int(r.Priority), Attempts: int(r.Attempts),
		Cancel: fromBool(r.Cancel), Unique: fromID(r.UniqueKey), UniqueWhile: r.UniqueWhile,
		Headers: r.Headers, Error: r.LastError, AvailableAt: fromTime(r.AvailableAt),
		Retention: fromMicros(r.RetentionUs), ErrorClass: jobstore.ErrorClass(r.ErrorClass),
	}
}
