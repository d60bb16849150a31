// Code generated from ../postgres/shared_enqueue.go. DO NOT EDIT.

package sqlite

import (
	"cmp"
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
)

// Doorbell implements storage.Store.
func (s *Store) Doorbell() *storage.Doorbell { return &s.doorbell }

// InsertEvents inserts encoded events in tx, and wakes the relay.
func (s *Outbox[Tx]) InsertEvents(ctx context.Context, tx Tx, rows []storage.Row) error {
	insert := func(ctx context.Context, tx Tx, rows []storage.Row) error {
		return s.insert(ctx, tx, rows)
	}
	return s.failed("outbox: enqueue", adapter.Insert(ctx, &s.doorbell, tx, rows, insert))
}

func insertParams(r storage.Row) outboxdb.InsertEventParams {
	return outboxdb.InsertEventParams{
		Shard: toInt(r.Shard), ID: toID(r.ID), Type: r.Type, Version: toInt(r.Version),
		Topic: r.Topic, Key: r.Key, Payload: r.Payload, ContentType: r.ContentType,
		Headers: toJSON(r.Headers), CausationID: toNullID(r.CausationID),
		Policy: toNullText(r.Policy),
	}
}

// ListEnqueued returns the events that tx has enqueued, for outboxtest.RequireEnqueued. On an
// engine that cannot tell which transaction wrote a row, it includes earlier pending events.
func (s *Outbox[Tx]) ListEnqueued(
	ctx context.Context, tx Tx, p storage.ListEnqueuedParams,
) (storage.ListEnqueuedResult, error) {
	items, err := listOwn(ctx, s.Store, s.queriesIn(tx), int64(p.Newest))
	messages := adapter.Map(items, func(i storage.Item) storage.Message { return i.Message })
	return storage.ListEnqueuedResult{Messages: messages},
		s.failed("outbox: list enqueued events", err)
}

func listVisible(ctx context.Context, s *Store, db *queries, newest int64) ([]storage.Item, error) {
	rows, err := db.ListEnqueued(ctx, newest)
	delayed, err2 := db.ListEnqueuedDelayed(ctx, newest)
	return append(s.itemsOf(rows), s.itemsOf(delayed)...), cmp.Or(err, err2)
}
