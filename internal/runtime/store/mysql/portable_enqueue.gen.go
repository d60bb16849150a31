// Code generated from ../sqlite/portable_enqueue.go. DO NOT EDIT.

package mysql

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
)

func insertOne(ctx context.Context, db *queries, r storage.Row) error {
	p := insertParams(r)
	if !r.Due.Delayed() && !r.IsIDChosen {
		return db.InsertEvent(ctx, p)
	}
	q := outboxdb.InsertEventWithPolicyParams{
		Shard: p.Shard, ID: p.ID, Type: p.Type, Version: p.Version, Topic: p.Topic, Key: p.Key,
		Payload: p.Payload, ContentType: p.ContentType, Headers: p.Headers,
		CausationID: p.CausationID, Policy: p.Policy, DelayUs: r.Due.After.Microseconds(),
	}
	if !r.Due.At.IsZero() {
		q.DueAt = r.Due.At.UnixMicro()
	}
	if r.Due.Delayed() && !r.Due.Holds {
		return db.InsertDelayed(ctx, outboxdb.InsertDelayedParams(q))
	}
	q.Headers = toJSON(adapter.TimedHeaders(&r))
	return db.InsertEventWithPolicy(ctx, q)
}
