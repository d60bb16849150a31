// Code generated from ../postgres/shared_read.go. DO NOT EDIT.

package mysql

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/reconcilestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
)

// ReadPayloads implements storage.Store.
func (s *Store) ReadPayloads(
	ctx context.Context, p storage.ReadPayloadsParams,
) (storage.ReadPayloadsResult, error) {
	seqs := adapter.Map(p.At, func(at storage.Position) int64 { return at.Seq })
	rows, err := s.db.ReadPayloads(ctx, toList(seqs))

	payloads := make(map[storage.Position][]byte, len(rows))
	for _, r := range rows {
		at := storage.Position{Shard: int32(r.Shard), Seq: r.Seq, Event: fromID(r.ID)}
		payloads[at] = r.Payload
	}
	return storage.ReadPayloadsResult{Payloads: payloads}, s.failed("outbox: read payloads", err)
}

// ReconcileRows implements reconcile.Store. sqlc cannot compile the query, because it does not know
// the service's own tables.
func (s *Store) ReconcileRows(
	ctx context.Context, p reconcilestore.Page,
) ([]reconcilestore.Row, error) {
	rows, err := s.queryPage(ctx, p)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var page []reconcilestore.Row
	for rows.Next() {
		var r reconcilestore.Row
		if err := rows.Scan(&r.Key, &r.Since); err != nil {
			return nil, err
		}
		page = append(page, r)
	}
	return page, rows.Err()
}
