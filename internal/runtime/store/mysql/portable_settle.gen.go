// Code generated from ../sqlite/portable_settle.go. DO NOT EDIT.

package mysql

import (
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Settle implements storage.Store.
func (s *Store) Settle(
	ctx context.Context, p storage.SettleParams,
) (result storage.SettleResult, err error) {
	err = s.write(ctx, func(db *queries) (err error) {
		result, err = s.settle(ctx, db, p)
		return err
	})
	if err != nil {
		return storage.SettleResult{}, s.failed("outbox: settle", err)
	}
	return result, nil
}

func (s *Store) settle(
	ctx context.Context, db *queries, p storage.SettleParams,
) (result storage.SettleResult, err error) {
	owned, err := stillOwned(ctx, db, p)
	if err != nil {
		return result, err
	}
	lost := func(at storage.Position) bool { return !owned[at.Shard] }
	result.Published, err = s.remove(ctx, db, slices.DeleteFunc(slices.Clone(p.Published), lost))
	if err != nil {
		return result, err
	}
	for _, r := range p.Retries {
		if lost(r.Position) {
			continue
		}
		n, err := db.RetryEvent(ctx, retryParams(r))
		if err != nil {
			return result, err
		}
		result.Retries += int(n)
	}
	result.DeadLetters, err = moveToDead(ctx, db, slices.DeleteFunc(slices.Clone(p.DeadLetters),
		func(d storage.DeadLetterMove) bool { return lost(d.Position) }))
	if err != nil {
		return result, err
	}
	for _, d := range p.Blocking {
		if lost(d.Position) {
			continue
		}
		n, err := db.BlockKey(ctx, outboxdb.BlockKeyParams{
			Attempts: int64(d.Attempts), LastError: &d.Error, Seq: d.Seq, ID: idColumn(d.Event),
		})
		if err != nil {
			return result, err
		}
		result.Blocking += int(n)
	}
	result.Discarded, err = deleteEvents(ctx, db,
		slices.DeleteFunc(slices.Clone(p.Discarded), lost))
	return result, err
}

// stillOwned returns the shards that the relay owns with an unchanged fencing token.
func stillOwned(
	ctx context.Context, db *queries, p storage.SettleParams,
) (map[int32]bool, error) {
	owned := map[int32]bool{}
	if alive, err := db.CountWrite(ctx, p.Relay[:]); err != nil || alive == 0 {
		return owned, err
	}
	rows, err := db.OwnedShards(ctx, p.Relay[:])
	for _, r := range rows {
		owned[int32(r.Shard)] = slices.ContainsFunc(p.Owned, func(o storage.Ownership) bool {
			return int64(o.Shard) == r.Shard && o.Fence == r.Fence
		})
	}
	return owned, err
}

// remove takes published events out of the outbox.
func (s *Store) remove(ctx context.Context, db *queries, at []storage.Position) (int, error) {
	if s.settings.Retention > 0 && len(at) > 0 {
		seqs, ids := eventColumns(at)
		err := db.CopyToSent(ctx, outboxdb.CopyToSentParams{Seqs: toList(seqs), Ids: toIDs(ids)})
		if err != nil {
			return 0, err
		}
	}
	return deleteEvents(ctx, db, at)
}

func retryParams(r storage.Retry) outboxdb.RetryEventParams {
	p := outboxdb.RetryEventParams{
		Attempts: int64(r.Attempts), DelayUs: r.Delay.Microseconds(), LastError: &r.Error,
		Seq: r.Seq, ID: idColumn(r.Event),
	}
	if r.Interrupted {
		p.Interrupted = 1
	}
	return p
}

// moveEachToDead merges each event with any dead letter that has its id. It deletes each event by
// itself, because deleteEvents may match the ids of several events less strictly than the copy.
func moveEachToDead(
	ctx context.Context, db *queries, letters []storage.DeadLetterMove,
) (moved int, _ error) {
	for _, d := range letters {
		err := db.CopyToDead(ctx, outboxdb.CopyToDeadParams{
			Attempts: int64(d.Attempts), LastError: d.Error, Seq: d.Seq, ID: idColumn(d.Event),
		})
		if err != nil {
			return 0, err
		}
		n, err := deleteEvents(ctx, db, []storage.Position{d.Position})
		if err != nil {
			return 0, err
		}
		moved += n
	}
	return moved, nil
}

// EnqueueDue implements storage.Store.
func (s *Store) EnqueueDue(
	ctx context.Context, p storage.EnqueueDueParams,
) (result storage.EnqueueDueResult, err error) {
	// Usually nothing is due.
	due, err := s.db.ListDueKeys(ctx, outboxdb.ListDueKeysParams{Since: toTime(p.Since), Count: 1})
	if err == nil && len(due) > 0 {
		err = s.write(ctx, func(db *queries) error {
			result, err = enqueueDue(ctx, db, p)
			return err
		})
	}
	if err != nil {
		return storage.EnqueueDueResult{},
			s.failed("outbox: enqueue delayed events", err)
	}
	return result, nil
}

func enqueueDue(
	ctx context.Context, db *queries, p storage.EnqueueDueParams,
) (storage.EnqueueDueResult, error) {
	if mine, err := takeTurn(ctx, db, "delayed"); !mine {
		return storage.EnqueueDueResult{}, err
	}
	rows, err := db.ListDueKeys(ctx,
		outboxdb.ListDueKeysParams{Since: toTime(p.Since), Count: int64(p.Skip + p.Limit)})
	if err != nil {
		return storage.EnqueueDueResult{}, err
	}
	free, err := lockDelayed(db, ctx, adapter.Map(rows[min(p.Skip, len(rows)):],
		func(r *outboxdb.ListDueKeysRow) int64 { return r.Number }))
	slices.Sort(free)
	var due []int64
	held := map[string]bool{}
	for _, r := range rows {
		if _, movable := slices.BinarySearch(free, r.Number); !movable {
			held[r.Key] = r.Key != ""
		} else if !held[r.Key] {
			due = append(due, r.Number)
		}
	}
	if err == nil {
		err = db.CopyFromDelayed(ctx, toList(due))
	}
	if err == nil {
		err = db.DeleteDelayed(ctx, toList(due))
	}
	return storage.EnqueueDueResult{Enqueued: len(due), Left: len(rows) - len(due)}, err
}

// idColumn returns no bytes for the zero ID, which matches any event.
func idColumn(id outbox.ID) []byte {
	if id == (outbox.ID{}) {
		return []byte{}
	}
	return id[:]
}

// eventColumns returns the seqs and ids of events. If an id is unknown, it returns no ids.
func eventColumns(at []storage.Position) (seqs []int64, ids []outbox.ID) {
	ids, seqs = adapter.Selection(nil, at)
	if slices.Contains(ids, outbox.ID{}) {
		return seqs, nil
	}
	return seqs, ids
}
