package sqlstore

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

func (q JobStatements) AddHold(ctx context.Context, h jobstore.Hold) error {
	p := query.InsertJobHoldParams{Seq: h.Seq, Fence: h.Fence, Queue: h.Queue, Key: h.Key}
	err := q.write(ctx, func(db Queries) error { return db.InsertJobHold(ctx, p) })
	return q.failed("jobs: hold a key", err)
}

func (q JobStatements) DeleteHold(ctx context.Context, job jobstore.Ref) error {
	p := query.DeleteJobHoldParams{Seq: job.Seq, Fence: job.Fence}
	err := q.write(ctx, func(db Queries) error { return db.DeleteJobHold(ctx, p) })
	return q.failed("jobs: release a key", err)
}

func (q JobStatements) Holds(
	ctx context.Context, queue string, limit int,
) ([]jobstore.Hold, error) {
	p := query.ListJobHoldsParams{Queue: queue, Count: limit}
	rows, err := q.DB.ListJobHolds(ctx, p)
	return convert.Map(rows, jobHold), q.failed("jobs: find held keys", err)
}

func (q JobStatements) HasHold(ctx context.Context, job jobstore.Ref) (bool, error) {
	n, err := q.DB.CountJobHolds(ctx, query.CountJobHoldsParams{Seq: job.Seq, Fence: job.Fence})
	return n > 0, q.failed("jobs: find a held key", err)
}

func (q JobStatements) UniqueHolders(
	ctx context.Context, queue string, keys []string,
) ([]int64, error) {
	p := query.ListUniqueJobHoldsParams{Queue: queue, Keys: keys}
	seqs, err := q.DB.ListUniqueJobHolds(ctx, p)
	return seqs, q.failed("jobs: find held keys", err)
}

func (q JobStatements) EndedHolds(ctx context.Context, limit int) ([]jobstore.Hold, error) {
	rows, err := q.DB.ListEndedJobHolds(ctx, limit)
	return convert.Map(rows, jobHold), q.failed("jobs: find released keys", err)
}

func jobHold(r *query.ListJobHoldsRow) jobstore.Hold {
	return jobstore.Hold{Seq: r.Seq, Fence: r.Fence, Key: r.Key, Queue: r.Queue}
}
