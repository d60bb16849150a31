package sqlstore

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func (q JobStatements) Track(ctx context.Context, seqs []int64, postponed bool) error {
	p := query.TrackJobsParams{Seqs: seqs, Postponed: postponed}
	err := q.write(ctx, func(db Queries) error { return db.TrackJobs(ctx, p) })
	return q.failed("jobs: track", err)
}

func (q JobStatements) Untrack(ctx context.Context, seqs []int64) error {
	_, err := q.change(ctx, Queries.UntrackJobs, seqs)
	return q.failed("jobs: stop tracking", err)
}

func (q JobStatements) Tracked(ctx context.Context, value storage.ID) ([]*jobstore.Record, error) {
	rows, err := q.DB.FindTrackedJobs(ctx, value.String())
	return convert.Map(rows, jobRecord), q.failed("jobs: read", err)
}

func (q JobStatements) TrackedHolders(ctx context.Context, values []storage.ID) ([]int64, error) {
	seqs, err := q.DB.ListTrackedJobHolds(ctx, convert.Map(values, storage.ID.String))
	return seqs, q.failed("jobs: find held keys", err)
}

func (q JobStatements) Untracked(ctx context.Context, queue string) ([]int64, error) {
	seqs, err := q.DB.ListUntrackedJobs(ctx, queue)
	return seqs, q.failed("jobs: find untracked jobs", err)
}

func (q JobStatements) EndedTracked(ctx context.Context, after int64, limit int) ([]int64, error) {
	seqs, err := q.DB.ListEndedTrackedJobs(ctx,
		query.ListEndedTrackedJobsParams{After: after, Count: limit})
	return seqs, q.failed("jobs: find ended jobs", err)
}

func (q JobStatements) Postponed(ctx context.Context, queue string) (int64, time.Duration, error) {
	rows, err := q.DB.FindPostponedJob(ctx, queue)
	if len(rows) == 0 {
		return 0, 0, q.failed("jobs: find postponed jobs", err)
	}
	return rows[0].Seq, fromMicros(rows[0].AgeUs), nil
}

func (q JobStatements) SaveNote(
	ctx context.Context, seq int64, n jobstore.Note, backoff time.Duration,
) error {
	p := query.SaveJobNoteParams{
		Seq: seq, Fence: n.Fence, BackoffUs: backoff.Microseconds(), Excused: n.Excused,
		Excuses: n.Excuses, Death: n.Death, Permanent: n.Permanent,
	}
	err := q.write(ctx, func(db Queries) error { return db.SaveJobNote(ctx, p) })
	return q.failed("jobs: track", err)
}

func (q JobStatements) Note(ctx context.Context, seq int64) (jobstore.Note, error) {
	rows, err := q.DB.ReadJobNote(ctx, seq)
	if len(rows) == 0 {
		return jobstore.Note{}, q.failed("jobs: read", err)
	}
	r := rows[0]
	return jobstore.Note{
		Fence: r.NotedFence, RetryAt: time.UnixMicro(r.RetryAtUs), Excused: r.Excused,
		Excuses: r.Excuses, Death: r.Death, Permanent: r.Permanent,
	}, nil
}
