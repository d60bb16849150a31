package mysql

import (
	"cmp"
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/queries"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func (db *operations) UntrackJobs(ctx context.Context, seqs []int64) (int64, error) {
	conn := db.conn
	conn.Prefix = db.jobPrefix
	return conn.Delete(ctx, "job_tracked", "seq", seqs, nil)
}

// NewlyTracked needs a locking read, which also locks the gaps around the value and would block the
// claims of other jobs. It therefore first inserts a row on each side of the value, which limits
// those gaps. No job has the negative seqs of these rows, and they are deleted at once.
func (q jobQueries) NewlyTracked(ctx context.Context, value storage.ID) (_ []int64, err error) {
	db, text := q.latest(), value.String()
	var base int64
	for _, b := range value[9:] {
		base = base<<8 | int64(b)
	}
	for i, bound := range []string{text[:len(text)-1], text + "+"} {
		row := queries.InsertTrackedBoundParams{Seq: -1 - 2*base - int64(i), UniqueValue: bound}
		if err := db.InsertTrackedBound(ctx, row); err != nil {
			return nil, q.s.failed("jobs: read", err)
		}
		defer func() {
			err = cmp.Or(err, q.s.failed("jobs: read", db.DeleteTrackedBound(ctx, row.Seq)))
		}()
	}
	visible, err := q.db.ListTrackedJobs(ctx, text)
	if err != nil {
		return nil, q.s.failed("jobs: read", err)
	}
	seqs, err := db.LockTrackedJobs(ctx, text)
	seqs = slices.DeleteFunc(seqs, func(seq int64) bool { return slices.Contains(visible, seq) })
	return seqs, q.s.failed("jobs: read", err)
}
