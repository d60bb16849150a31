// Code generated from ../postgres/shared_job_hold.go. DO NOT EDIT.

package sqlite

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
)

func (q jobQueries) AddHold(ctx context.Context, h jobstore.Hold) error {
	insert := func(db *queries, ctx context.Context, p outboxdb.InsertJobHoldParams) (any, error) {
		return nil, db.InsertJobHold(ctx, p)
	}
	_, err := q.changeJobs(ctx, insert,
		outboxdb.InsertJobHoldParams{Seq: h.Seq, Fence: h.Fence, Queue: h.Queue, Key: h.Key})
	return q.s.failed("jobs: hold a key", err)
}

func (q jobQueries) DeleteHold(ctx context.Context, job jobstore.Ref) error {
	remove := func(db *queries, ctx context.Context, p outboxdb.DeleteJobHoldParams) (any, error) {
		return nil, db.DeleteJobHold(ctx, p)
	}
	_, err := q.changeJobs(ctx, remove,
		outboxdb.DeleteJobHoldParams{Seq: job.Seq, Fence: job.Fence})
	return q.s.failed("jobs: release a key", err)
}

func (q jobQueries) Holds(ctx context.Context, queue string, limit int) ([]jobstore.Hold, error) {
	p := outboxdb.ListJobHoldsParams{Queue: queue, Count: toInt(limit)}
	rows, err := q.db.ListJobHolds(ctx, p)
	return adapter.Map(rows, jobHold), q.s.failed("jobs: find held keys", err)
}

func (q jobQueries) EndedHolds(ctx context.Context, limit int) ([]jobstore.Hold, error) {
	rows, err := q.db.ListEndedJobHolds(ctx, toInt(limit))
	return adapter.Map(rows, jobHold), q.s.failed("jobs: find released keys", err)
}

func jobHold[R outboxdb.ListJobHoldsRow | outboxdb.ListEndedJobHoldsRow](row *R) jobstore.Hold {
	r := outboxdb.ListJobHoldsRow(*row)
	return jobstore.Hold{Seq: r.Seq, Fence: r.Fence, Key: r.Key, Queue: r.Queue}
}
