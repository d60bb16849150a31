package postgres

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/xid"
	"github.com/outboxgen/outboxgen/internal/runtime/store/reconcilestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Read implements storage.Store.
func (s *Store) Read(ctx context.Context, p storage.ReadParams) (storage.ReadResult, error) {
	shards, afters, limits := readColumns(p.Shards)
	q := outboxdb.ReadShardsParams{
		Shards: shards, Afters: afters, Limits: limits,
		Known: p.Known, MaxBytes: int64(p.MaxBytes),
	}
	result, err := s.readShards(ctx, q, p.Status, p.Buffer)
	return result, s.failed("outbox: read", err)
}

func (s *Store) readShards(
	ctx context.Context, q outboxdb.ReadShardsParams, status *storage.StatusParams,
	buffer []storage.Item,
) (storage.ReadResult, error) {
	if status == nil {
		rows, err := s.db.ReadShards(ctx, q)
		return storage.ReadResult{Items: s.appendItems(buffer, rows)}, err
	}
	rows, err := s.db.ReadShardsWithStatus(ctx, outboxdb.ReadShardsWithStatusParams{
		Shards: q.Shards, Afters: q.Afters, Limits: q.Limits, Known: q.Known, MaxBytes: q.MaxBytes,
		Relay: toID(status.Check.Relay), Mark: xid.WantsMark(status.Watermark, time.Now()),
		RetriesSince: toTime(status.RetriesSince), DelayedSince: toTime(status.DelayedSince),
	})
	if err != nil {
		return storage.ReadResult{}, err
	}
	return adapter.SplitStatus(s.appendItems(buffer, rows), s.pool.countConnections())
}

func (s *Store) appendItems[R eventRows](items []storage.Item, rows []*R) []storage.Item {
	items = slices.Grow(items, len(rows))
	for _, row := range rows {
		items = append(items, s.itemOf(row))
	}
	return items
}

// ReadDue implements storage.Store.
func (s *Store) ReadDue(
	ctx context.Context, p storage.ReadDueParams,
) (storage.ReadDueResult, error) {
	shards, afters, limits := readColumns(p.Shards)
	rows, err := s.db.ReadDue(ctx, outboxdb.ReadDueParams{
		Shards: shards, Afters: afters, Limits: limits, Known: p.Known, Since: toTime(p.Since),
		MaxBytes: int64(p.MaxBytes),
	})
	return storage.ReadDueResult{Items: s.itemsOf(rows)},
		s.failed("outbox: read due events", err)
}

// FindOldestDue implements storage.DueFinder.
func (s *Store) FindOldestDue(
	ctx context.Context, _ storage.FindOldestDueParams,
) (storage.FindOldestDueResult, error) {
	rows, err := s.db.FindOldestDue(ctx)
	if err != nil {
		return storage.FindOldestDueResult{}, s.failed("outbox: find the oldest due events", err)
	}
	return storage.FindOldestDueResult{Retry: rows[0].Retry, Delayed: rows[0].DelayedEvent}, nil
}

// ReadKeys implements storage.Store.
func (s *Store) ReadKeys(
	ctx context.Context, p storage.ReadKeysParams,
) (storage.ReadKeysResult, error) {
	q := outboxdb.ReadKeysParams{MaxBytes: int64(p.MaxBytes)}
	for _, k := range p.Keys {
		q.Shards = append(q.Shards, k.Shard)
		q.Keys = append(q.Keys, k.Key)
		q.Froms = append(q.Froms, k.From)
		q.Tos = append(q.Tos, k.To)
		q.Limits = append(q.Limits, toInt(k.Limit))
	}
	rows, err := s.db.ReadKeys(ctx, q)
	return storage.ReadKeysResult{Items: s.itemsOf(rows)},
		s.failed("outbox: read keys", err)
}

// Watermark implements storage.Store.
func (s *Store) Watermark(
	ctx context.Context, p storage.WatermarkParams,
) (storage.WatermarkResult, error) {
	return xid.Watermark(ctx, transactions{s}, p)
}

// transactions implements xid.Source.
type transactions struct{ s *Store }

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

func readColumns(reads []storage.ShardRead) (shards []int32, afters []int64, limits []int32) {
	for _, r := range reads {
		shards = append(shards, r.Shard)
		afters = append(afters, r.After)
		limits = append(limits, toInt(r.Limit))
	}
	return shards, afters, limits
}

func (s *Store) queryPage(ctx context.Context, p reconcilestore.Page) (pgx.Rows, error) {
	from := cmp.Or[any](p.After.Since, p.From)
	return s.pool.direct().Query(ctx, p.Query, p.After.Key, from, p.To, p.Limit)
}
