package portable

import (
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Settle implements eventstore.Relay.
func (s Store) Settle(
	ctx context.Context, p eventstore.SettleParams,
) (result eventstore.SettleResult, err error) {
	err = s.engine.Transact(ctx, func(db Queries) (err error) {
		result, err = s.settle(ctx, db, p)
		return err
	})
	if err != nil {
		return eventstore.SettleResult{}, s.failed("outbox: settle", err)
	}
	return result, nil
}

func (s Store) settle(
	ctx context.Context, db Queries, p eventstore.SettleParams,
) (result eventstore.SettleResult, err error) {
	owned, err := stillOwned(ctx, db, p)
	if err != nil {
		return result, err
	}
	// This comes first, so that a new checkpoint begins before its events count as published.
	if err := sqlstore.SaveCheckpoints(ctx, db, p.Checkpoints); err != nil {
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
	result.DeadLetters, err = db.MoveToDead(ctx, slices.DeleteFunc(slices.Clone(p.DeadLetters),
		func(d eventstore.DeadLetterMove) bool { return lost(d.Position) }))
	if err != nil {
		return result, err
	}
	for _, d := range p.Blocking {
		if lost(d.Position) {
			continue
		}
		n, err := db.BlockKey(ctx, query.BlockKeyParams{
			Attempts: int64(d.Attempts), LastError: &d.Error, Seq: d.Seq,
			ID: query.IDOrAny(d.Event), ErrorClass: d.ErrorClass.StoredWith(d.Error),
		})
		if err != nil {
			return result, err
		}
		result.Blocking += int(n)
	}
	result.Discarded, err = db.RemoveEvents(ctx,
		slices.DeleteFunc(slices.Clone(p.Discarded), lost))
	return result, err
}

// stillOwned returns the shards that the relay owns with an unchanged fencing token.
func stillOwned(
	ctx context.Context, db Queries, p eventstore.SettleParams,
) (map[int32]bool, error) {
	owned := map[int32]bool{}
	if alive, err := db.CountWrite(ctx, p.Relay); err != nil || alive == 0 {
		return owned, err
	}
	rows, err := db.OwnedShards(ctx, p.Relay)
	for _, r := range rows {
		owned[int32(r.Shard)] = slices.ContainsFunc(p.Owned, func(o eventstore.Ownership) bool {
			return int64(o.Shard) == r.Shard && o.Fence == r.Fence
		})
	}
	return owned, err
}

// remove takes published events out of the outbox.
func (s Store) remove(ctx context.Context, db Queries, at []storage.Position) (int, error) {
	if s.Settings.Retention > 0 && len(at) > 0 {
		seqs, ids := sqlstore.EventColumns(at)
		err := db.CopyToSent(ctx, query.CopyToSentParams{Seqs: seqs, Ids: ids})
		if err != nil {
			return 0, err
		}
	}
	return db.RemoveEvents(ctx, at)
}

func retryParams(r eventstore.Retry) query.RetryEventParams {
	return query.RetryEventParams{
		Attempts: int64(r.Attempts), DelayUs: r.Delay.Microseconds(), LastError: &r.Error,
		Seq: r.Seq, ID: query.IDOrAny(r.Event), Interrupted: r.Interrupted,
		ErrorClass: r.ErrorClass.StoredWith(r.Error),
	}
}

// MoveEachToDead merges each event with any dead letter that has its id. It deletes each event by
// itself, because RemoveEvents may match the ids of several events less strictly than the copy.
func MoveEachToDead(
	ctx context.Context, db Queries, letters []eventstore.DeadLetterMove,
) (moved int, _ error) {
	for _, d := range letters {
		err := db.CopyToDead(ctx, query.CopyToDeadParams{
			Attempts: int64(d.Attempts), LastError: d.Error, Seq: d.Seq, ID: query.IDOrAny(d.Event),
			ErrorClass: d.ErrorClass.StoredWith(d.Error),
		})
		if err != nil {
			return 0, err
		}
		n, err := db.RemoveEvents(ctx, []storage.Position{d.Position})
		if err != nil {
			return 0, err
		}
		moved += n
	}
	return moved, nil
}
