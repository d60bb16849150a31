package postgres

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/xid"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/internal/runtime/store/reconcilestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
)

// Read implements eventstore.Relay.
func (s *engine) Read(ctx context.Context, p eventstore.ReadParams) (eventstore.ReadResult, error) {
	shards, afters, limits := readColumns(p.Shards)
	q := queries.ReadShardsParams{
		Shards: shards, Afters: afters, Limits: limits,
		Known: p.Known, MaxBytes: int64(p.MaxBytes),
	}
	result, err := s.readShards(ctx, q, p.Status, p.Buffer)
	return result, s.failed("outbox: read", err)
}

func (s *engine) readShards(
	ctx context.Context, q queries.ReadShardsParams, status *eventstore.StatusParams,
	buffer []eventstore.Item,
) (eventstore.ReadResult, error) {
	if status == nil {
		rows, err := s.db.ReadShards(ctx, q)
		return eventstore.ReadResult{Items: s.appendItems(buffer, rows)}, err
	}
	rows, err := s.db.ReadShardsWithStatus(ctx, queries.ReadShardsWithStatusParams{
		Shards: q.Shards, Afters: q.Afters, Limits: q.Limits, Known: q.Known, MaxBytes: q.MaxBytes,
		Relay: status.Check.Relay, Mark: xid.WantsMark(status.Watermark, time.Now()),
		RetriesSince: status.RetriesSince, DelayedSince: status.DelayedSince,
	})
	if err != nil {
		return eventstore.ReadResult{}, err
	}
	return splitStatus(s.appendItems(buffer, rows), s.pool.countConnections())
}

func (s *engine) appendItems(
	items []eventstore.Item, rows []*queries.ReadShardsRow,
) []eventstore.Item {
	items = slices.Grow(items, len(rows))
	for _, row := range rows {
		items = append(items, s.ItemOf(row))
	}
	return items
}

// ReadDue implements eventstore.Relay.
func (s *engine) ReadDue(
	ctx context.Context, p eventstore.ReadDueParams,
) (eventstore.ReadDueResult, error) {
	shards, afters, limits := readColumns(p.Shards)
	rows, err := s.db.ReadDue(ctx, query.ReadDueParams{
		Shards: shards, Afters: afters, Limits: limits, Known: p.Known, Since: p.Since,
		MaxBytes: int64(p.MaxBytes),
	})
	return eventstore.ReadDueResult{Items: s.ItemsOf(rows)},
		s.failed("outbox: read due events", err)
}

// FindOldestDue implements eventstore.DueFinder.
func (s *engine) FindOldestDue(
	ctx context.Context, _ eventstore.FindOldestDueParams,
) (eventstore.FindOldestDueResult, error) {
	rows, err := s.db.FindOldestDue(ctx)
	if err != nil {
		return eventstore.FindOldestDueResult{}, s.failed("outbox: find the oldest due events", err)
	}
	return eventstore.FindOldestDueResult{Retry: rows[0].Retry, Delayed: rows[0].DelayedEvent}, nil
}

// ReadKeys implements eventstore.Relay.
func (s *engine) ReadKeys(
	ctx context.Context, p eventstore.ReadKeysParams,
) (eventstore.ReadKeysResult, error) {
	q := query.ReadKeysParams{MaxBytes: int64(p.MaxBytes)}
	for _, k := range p.Keys {
		q.Shards = append(q.Shards, k.Shard)
		q.Keys = append(q.Keys, k.Key)
		q.Froms = append(q.Froms, k.From)
		q.Tos = append(q.Tos, k.To)
		q.Limits = append(q.Limits, convert.IntToInt32(k.Limit))
	}
	rows, err := s.db.ReadKeys(ctx, q)
	return eventstore.ReadKeysResult{Items: s.ItemsOf(rows)},
		s.failed("outbox: read keys", err)
}

// Watermark implements eventstore.Relay.
func (s *engine) Watermark(
	ctx context.Context, p eventstore.WatermarkParams,
) (eventstore.WatermarkResult, error) {
	return xid.Watermark(ctx, transactions{s}, p)
}

// transactions implements xid.Source.
type transactions struct{ s *engine }

// Mark returns the last assigned seq, and a transaction id taken afterwards.
func (t transactions) Mark(ctx context.Context) (xid.Mark, error) {
	m, err := t.s.db.MarkSequence(ctx)
	return xid.Mark{Seq: m.Seq, Xid: uint64(m.Xid)}, t.s.failed("outbox: mark", err)
}

// Snapshot returns the current transaction snapshot.
func (t transactions) Snapshot(ctx context.Context) (xid.Snapshot, error) {
	r, err := t.s.db.TakeSnapshot(ctx)
	if err != nil {
		return xid.Snapshot{}, t.s.failed("outbox: snapshot", err)
	}
	snapshot := xid.Snapshot{Xmax: uint64(r.Xmax)}
	for _, id := range r.InProgress {
		snapshot.InProgress = append(snapshot.InProgress, uint64(id))
	}
	return snapshot, nil
}

func readColumns(reads []eventstore.ShardRead) (shards []int32, afters []int64, limits []int32) {
	for _, r := range reads {
		shards = append(shards, r.Shard)
		afters = append(afters, r.After)
		limits = append(limits, convert.IntToInt32(r.Limit))
	}
	return shards, afters, limits
}

func (s *engine) ReconcileRows(
	ctx context.Context, p reconcilestore.Page,
) ([]reconcilestore.Row, error) {
	from := cmp.Or[any](p.After.Since, p.From)
	rows, err := s.pool.direct().Query(ctx, p.Query, p.After.Key, from, p.To, p.Limit)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	return sqlstore.ScanPage(rows)
}
