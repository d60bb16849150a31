package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Settle implements storage.Store, in one transaction and one round trip. Unless there are dead
// letters, the commit does not wait for the disk: if a crash undoes it, the events are
// published again.
func (s *Store) Settle(ctx context.Context, p storage.SettleParams) (storage.SettleResult, error) {
	var result storage.SettleResult
	batch := &pgx.Batch{}
	batch.Queue(readCommitted)
	counting := func(changed *int) *queries {
		return s.queriesOn(queued{Batch: batch, changed: changed})
	}
	if len(p.DeadLetters)+len(p.Blocking) == 0 {
		batch.Queue(outboxdb.PlanSettle)
	} else {
		batch.Queue(outboxdb.PlanWrite)
	}
	if len(p.Published) > 0 {
		db, q := counting(&result.Published), settledColumns(p, p.Published)
		if s.settings.Retention > 0 {
			_, _ = db.MoveEventsToSent(ctx, outboxdb.MoveEventsToSentParams{
				Relay: q.Relay, OwnedShards: q.OwnedShards, OwnedFences: q.OwnedFences,
				Seqs: q.Seqs, Ids: q.Ids,
			})
		} else {
			_, _ = db.DeleteEvents(ctx, q)
		}
	}
	if len(p.Discarded) > 0 {
		_, _ = counting(&result.Discarded).DeleteEvents(ctx, settledColumns(p, p.Discarded))
	}
	if len(p.Retries) > 0 {
		_, _ = counting(&result.Retries).RetryEvents(ctx, retryColumns(p))
	}
	if len(p.DeadLetters) > 0 {
		_, _ = counting(&result.DeadLetters).MoveEventsToDead(ctx, deadColumns(p, p.DeadLetters))
	}
	if len(p.Blocking) > 0 {
		d := deadColumns(p, p.Blocking)
		_, _ = counting(&result.Blocking).BlockKeys(ctx, outboxdb.BlockKeysParams{
			Relay: d.Relay, OwnedShards: d.OwnedShards, OwnedFences: d.OwnedFences,
			Seqs: d.Seqs, Ids: d.Ids, Attempts: d.Attempts, Errors: d.Errors,
		})
	}
	if err := s.pool.SendBatch(ctx, batch).Close(); err != nil {
		return storage.SettleResult{}, s.failed("outbox: settle", err)
	}
	return result, nil
}

func settledColumns(p storage.SettleParams, at []storage.Position) outboxdb.DeleteEventsParams {
	q := outboxdb.DeleteEventsParams{Relay: toID(p.Relay)}
	q.OwnedShards, q.OwnedFences = ownedColumns(p.Owned)
	q.Seqs, q.Ids = eventColumns(at)
	return q
}

func retryColumns(p storage.SettleParams) outboxdb.RetryEventsParams {
	q := outboxdb.RetryEventsParams{Relay: toID(p.Relay)}
	q.OwnedShards, q.OwnedFences = ownedColumns(p.Owned)
	at := make([]storage.Position, len(p.Retries))
	for i, r := range p.Retries {
		at[i] = r.Position
		q.Attempts = append(q.Attempts, r.Attempts)
		q.Interrupted = append(q.Interrupted, r.Interrupted)
		q.DelaysUs = append(q.DelaysUs, r.Delay.Microseconds())
		q.Errors = append(q.Errors, r.Error)
	}
	q.Seqs, q.Ids = eventColumns(at)
	return q
}

func deadColumns(
	p storage.SettleParams, dead []storage.DeadLetterMove,
) outboxdb.MoveEventsToDeadParams {
	q := outboxdb.MoveEventsToDeadParams{Relay: toID(p.Relay)}
	q.OwnedShards, q.OwnedFences = ownedColumns(p.Owned)
	at := make([]storage.Position, len(dead))
	for i, d := range dead {
		at[i] = d.Position
		q.Attempts = append(q.Attempts, d.Attempts)
		q.Errors = append(q.Errors, d.Error)
	}
	q.Seqs, q.Ids = eventColumns(at)
	return q
}

// EnqueueDue implements storage.Store.
func (s *Store) EnqueueDue(
	ctx context.Context, p storage.EnqueueDueParams,
) (storage.EnqueueDueResult, error) {
	rows, err := s.db.MoveDueEvents(ctx, outboxdb.MoveDueEventsParams{
		Skip: toInt(p.Skip), Count: toInt(p.Limit), Since: toTime(p.Since),
	})
	if err != nil {
		return storage.EnqueueDueResult{}, s.failed("outbox: enqueue delayed events", err)
	}
	r := rows[0]
	return storage.EnqueueDueResult{Enqueued: int(r.Moved), Left: int(r.Seen - r.Moved)}, nil
}

// queued adds statements to a batch instead of sending them. After the batch is sent, changed holds
// the number of affected rows.
type queued struct {
	outboxdb.DBTX // nil, since only Exec is called
	*pgx.Batch
	changed *int
}

// Exec implements outboxdb.DBTX.
func (q queued) Exec(_ context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	q.Queue(sql, args...).Exec(func(tag pgconn.CommandTag) error {
		*q.changed = int(tag.RowsAffected())
		return nil
	})
	return pgconn.CommandTag{}, nil
}

// eventColumns returns seqs and ids of events. If an id is unknown, ids is nil, which is NULL.
func eventColumns(at []storage.Position) (seqs []int64, ids []pgtype.UUID) {
	seqs, ids = make([]int64, len(at)), make([]pgtype.UUID, len(at))
	known := true
	for i, p := range at {
		seqs[i], ids[i] = p.Seq, toNullID(p.Event)
		known = known && ids[i].Valid
	}
	if !known {
		return seqs, nil
	}
	return seqs, ids
}
