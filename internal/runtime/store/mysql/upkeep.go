package mysql

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// compact deletes the rows that enqueues leave behind.
func (s *Store) compact(ctx context.Context) error {
	return errors.Join(s.deleteSlowReports(ctx), s.server.PruneKeyLocks(ctx))
}

// deleteSlowReports deletes the reports of slow inserts whose events have left the outbox.
func (s *Store) deleteSlowReports(ctx context.Context) error {
	return s.write(ctx, func(db *queries) error {
		reports, err := db.ListSlowInserts(ctx)
		var done []int64
		for _, r := range reports {
			if pending, err := db.ListSeqs(ctx, seqRange(r.FirstSeq-1, r.LastSeq, 1)); err != nil {
				return err
			} else if len(pending) == 0 {
				done = append(done, r.FirstSeq)
			}
		}
		if err == nil {
			_, err = db.conn.Delete(ctx, "outbox_slow", "first_seq", done, nil)
		}
		return err
	})
}

func (db *queries) CountBacklog(ctx context.Context, n int64) ([]*outboxdb.CountBacklogRow, error) {
	q := outboxdb.CountBacklogParams{Count: n, Count_2: n, Count_3: n}
	return db.Queries.CountBacklog(ctx, q)
}

func (s *Store) purgeSent(ctx context.Context, p storage.PurgeParams) (int64, error) {
	return s.change(ctx, (*queries).PurgeSent,
		outboxdb.PurgeSentParams{Before: toTime(p.Before), Count: toInt(p.Limit)})
}
