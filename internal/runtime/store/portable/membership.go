package portable

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// AddRelay registers a relay, and adds any missing shards.
func (s Store) AddRelay(ctx context.Context, p eventstore.JoinParams) error {
	return s.engine.Transact(ctx, func(db Queries) error { return s.addRelay(ctx, db, p) })
}

func (s Store) addRelay(ctx context.Context, db Queries, p eventstore.JoinParams) error {
	for shard := range int64(s.Settings.Shards) {
		if err := db.InsertShard(ctx, shard); err != nil {
			return err
		}
	}
	return db.InsertRelay(ctx, query.InsertRelayParams{
		Relay: p.Relay, LeaseUs: p.Lease.Microseconds(),
	})
}

// Take implements eventstore.Relay.
func (s Store) Take(ctx context.Context, p eventstore.TakeParams) (eventstore.TakeResult, error) {
	var owned []eventstore.Ownership
	err := s.engine.Transact(ctx, func(db Queries) (err error) {
		owned, err = take(ctx, db, p)
		return err
	})
	if err != nil {
		return eventstore.TakeResult{}, s.failed("outbox: take shards", err)
	}
	return eventstore.TakeResult{Owned: owned}, nil
}

func take(
	ctx context.Context, db Queries, p eventstore.TakeParams,
) ([]eventstore.Ownership, error) {
	if _, err := db.CountWrite(ctx, p.Relay); err != nil {
		return nil, err
	}
	if mine, err := db.TakeTurn(ctx, "take"); !mine {
		return nil, err
	}
	if err := db.ExpireLeases(ctx); err != nil {
		return nil, err
	}
	held := convert.Map(p.Held, func(o eventstore.Ownership) int64 { return int64(o.Shard) })
	free, err := db.FreeShards(ctx, query.FreeShardsParams{
		Relay: p.Relay, Held: held, Count: int64(p.Max),
	})
	if err != nil {
		return nil, err
	}
	owned := make([]eventstore.Ownership, len(free))
	for i, f := range free {
		owned[i] = eventstore.Ownership{
			Shard: int32(f.Shard), Fence: f.Fence + 1, Suspect: f.Suspect,
		}
		if err := db.TakeShard(ctx, query.TakeShardParams{
			Relay: p.Relay, Shard: f.Shard,
		}); err != nil {
			return nil, err
		}
	}
	return owned, nil
}

// Release implements eventstore.Relay.
func (s Store) Release(
	ctx context.Context, p eventstore.ReleaseParams,
) (eventstore.ReleaseResult, error) {
	err := s.engine.Transact(ctx, func(db Queries) error {
		for _, o := range p.Owned {
			if err := db.ReleaseShard(ctx, query.ReleaseShardParams{
				Shard: int64(o.Shard), Fence: o.Fence, Relay: p.Relay,
			}); err != nil {
				return err
			}
		}
		return nil
	})
	return eventstore.ReleaseResult{}, s.failed("outbox: release shards", err)
}

// Leave implements eventstore.Relay.
func (s Store) Leave(
	ctx context.Context, p eventstore.LeaveParams,
) (eventstore.LeaveResult, error) {
	err := s.engine.Transact(ctx, func(db Queries) error {
		return errors.Join(db.ReleaseAll(ctx, p.Relay), db.DeleteRelay(ctx, p.Relay))
	})
	return eventstore.LeaveResult{}, s.failed("outbox: leave", err)
}
