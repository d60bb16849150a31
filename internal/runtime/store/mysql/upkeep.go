package mysql

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// Compact deletes the rows that enqueues leave behind.
func (s *engine) Compact(ctx context.Context) error {
	return errors.Join(s.deleteSlowReports(ctx), s.server.PruneKeyLocks(ctx))
}

// deleteSlowReports deletes the reports of slow inserts whose events have left the outbox.
func (s *engine) deleteSlowReports(ctx context.Context) error {
	return s.write(ctx, func(db *operations) error {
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

func (s *engine) PurgeSent(ctx context.Context, p eventstore.PurgeParams) (n int64, err error) {
	q := query.PurgeSentParams{Before: p.Before, Count: int64(p.Limit)}
	err = s.write(ctx, func(db *operations) (err error) {
		n, err = db.PurgeSent(ctx, q)
		return err
	})
	if err != nil { // a failed commit has deleted nothing
		return 0, err
	}
	return n, nil
}

// Listen returns eventstore.ErrUnsupported, so the relay finds other processes' events by polling.
func (*engine) Listen(context.Context, eventstore.ListenParams) (eventstore.ListenResult, error) {
	return eventstore.ListenResult{}, eventstore.ErrUnsupported
}
