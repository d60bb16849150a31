// Code generated from ../sqlite/portable_retention.go. DO NOT EDIT.

package mysql

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
)

// maintainSent deletes the published events that no relay asks to keep.
func (s *Store) maintainSent(ctx context.Context, retention time.Duration) error {
	var end int64
	err := s.write(ctx, func(db *queries) (err error) {
		if err := db.AskForRetention(ctx, retention.Microseconds()); err != nil {
			return err
		}
		if err := db.ForgetRetentions(ctx); err != nil {
			return err
		}
		end, err = db.EndOfRetention(ctx)
		return err
	})
	if err != nil {
		return err
	}
	_, err = adapter.InChunks(func(limit int) (int, error) {
		n, err := s.change(ctx, (*queries).PurgeSent,
			outboxdb.PurgeSentParams{Before: end, Count: toInt(limit)})
		return int(n), err
	})
	return err
}

func (s *Store) republish(
	db *queries, ctx context.Context, p storage.RepublishEventsParams,
) (enqueued int, err error) {
	for _, e := range p.Events {
		n, err := db.RepublishEvent(ctx, outboxdb.RepublishEventParams{
			Number: e.Seq, ID: toID(e.Event), Policy: e.Policy(p.Consumer).String(),
			EditNumber: e.Edit.Seq, EditID: toID(e.Edit.Event),
		})
		if err != nil {
			return 0, err
		}
		enqueued += int(n)
	}
	return enqueued, nil
}
