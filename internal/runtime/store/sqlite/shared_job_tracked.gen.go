// Code generated from ../postgres/shared_job_tracked.go. DO NOT EDIT.

package sqlite

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func (q jobQueries) Track(ctx context.Context, seqs []int64, postponed bool) error {
	track := func(db *queries, ctx context.Context, p outboxdb.TrackJobsParams) (any, error) {
		return nil, db.TrackJobs(ctx, p)
	}
	_, err := q.changeJobs(ctx, track,
		outboxdb.TrackJobsParams{Seqs: toList(seqs), Postponed: toBool(postponed)})
	return q.s.failed("jobs: track", err)
}

func (q jobQueries) Untrack(ctx context.Context, seqs []int64) error {
	_, err := q.changeJobs(ctx, (*queries).UntrackJobs, toList(seqs))
	return q.s.failed("jobs: stop tracking", err)
}

func (q jobQueries) Tracked(ctx context.Context, value outbox.ID) ([]*jobstore.Record, error) {
	rows, err := q.db.FindTrackedJobs(ctx, value.String())
	return adapter.Map(rows, jobRecord), q.s.failed("jobs: read", err)
}

func (q jobQueries) Untracked(ctx context.Context, queue string) ([]int64, error) {
	seqs, err := q.db.ListUntrackedJobs(ctx, queue)
	return seqs, q.s.failed("jobs: find untracked jobs", err)
}

func (q jobQueries) EndedTracked(ctx context.Context, after int64, limit int) ([]int64, error) {
	seqs, err := q.db.ListEndedTrackedJobs(ctx,
		outboxdb.ListEndedTrackedJobsParams{After: after, Count: toInt(limit)})
	return seqs, q.s.failed("jobs: find ended jobs", err)
}

func (q jobQueries) Postponed(ctx context.Context, queue string) (int64, time.Duration, error) {
	rows, err := q.db.FindPostponedJob(ctx, queue)
	if len(rows) == 0 {
		return 0, 0, q.s.failed("jobs: find postponed jobs", err)
	}
	return rows[0].Seq, fromMicros(rows[0].AgeUs), nil
}

func (q jobQueries) SaveNote(
	ctx context.Context, seq int64, n jobstore.Note, backoff time.Duration,
) error {
	save := func(db *queries, ctx context.Context, p outboxdb.SaveJobNoteParams) (any, error) {
		return nil, db.SaveJobNote(ctx, p)
	}
	_, err := q.changeJobs(ctx, save, outboxdb.SaveJobNoteParams{
		Seq: seq, Fence: n.Fence, BackoffUs: backoff.Microseconds(), Excused: toBool(n.Excused),
		Excuses: toInt(n.Excuses), Death: n.Death, Permanent: toBool(n.Permanent),
	})
	return q.s.failed("jobs: track", err)
}

func (q jobQueries) Note(ctx context.Context, seq int64) (jobstore.Note, error) {
	rows, err := q.db.ReadJobNote(ctx, seq)
	if len(rows) == 0 {
		return jobstore.Note{}, q.s.failed("jobs: read", err)
	}
	r := rows[0]
	return jobstore.Note{
		Fence: r.NotedFence, RetryAt: time.UnixMicro(r.RetryAtUs), Excused: fromBool(r.Excused),
		Excuses: int(r.Excuses), Death: r.Death, Permanent: fromBool(r.Permanent),
	}, nil
}
