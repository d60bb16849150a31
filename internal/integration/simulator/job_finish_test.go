package simulator

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// An endpoint with finish enqueues its job itself, after the handler has returned. The wrappers in
// this file tell the checks how that enqueue ended.

type finishingKeys struct {
	keystore.Store
	w *jobWorld
}

func (k finishingKeys) ClaimKey(ctx context.Context, p keystore.ClaimParams) error {
	r, run := requestOf(ctx), p.Run
	p.Run = func(c keystore.Claim) error {
		insert := c.Insert
		c.Insert = func(record keystore.Record) (bool, error) {
			if r.job != nil {
				if err := k.w.enqueued(ctx, c.Tx, r.job, jobs.Ref{ID: r.jobID}); err != nil {
					return false, err
				}
			}
			return insert(record)
		}
		err := run(c)
		if errors.Is(err, idempotency.ErrDuplicateJob) {
			k.w.locked(func() { k.w.noteRefusal(r.job) })
		}
		return err
	}
	return k.Store.ClaimKey(ctx, p)
}

// noteRefusal is noteEnqueue for a duplicate whose twin the endpoint does not name.
func (w *jobWorld) noteRefusal(j *job) {
	ref := jobs.Ref{Duplicate: true}
	if w.simulated {
		w.observeJobs()
		for _, twin := range w.jobsWhere(j.isTwin) {
			if may, _ := w.standsFor(twin, j); may {
				ref.ID = twin.id
			}
		}
	}
	w.noteEnqueue(j, ref)
}

type (
	finishingJobs       struct{ jobstore.DB }
	finishingStatements struct{ jobstore.Statements }
	finishingEditor     struct{ jobstore.Editor }
)

func (db finishingJobs) In(ctx context.Context, tx any) (jobstore.Statements, error) {
	s, err := db.DB.In(ctx, tx)
	return finishingStatements{s}, err
}

func (s finishingStatements) Editor() jobstore.Editor {
	return finishingEditor{s.Statements.Editor()}
}

func (s finishingStatements) Insert(ctx context.Context, j jobstore.NewJob) (bool, error) {
	requestOf(ctx).jobID = j.ID
	return s.Statements.Insert(ctx, j)
}

func (e finishingEditor) Offer(ctx context.Context, j jobstore.NewJob) (bool, error) {
	requestOf(ctx).jobID = j.ID
	return e.Editor.Offer(ctx, j)
}
