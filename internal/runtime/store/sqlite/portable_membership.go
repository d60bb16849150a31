package sqlite

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

func (s *Store) join(ctx context.Context, db *queries, p storage.JoinParams) error {
	for shard := range int64(s.settings.Shards) {
		if err := db.InsertShard(ctx, shard); err != nil {
			return err
		}
	}
	return db.InsertRelay(ctx, outboxdb.InsertRelayParams{
		Relay: p.Relay[:], LeaseUs: p.Lease.Microseconds(),
	})
}

// Take implements storage.Store.
func (s *Store) Take(ctx context.Context, p storage.TakeParams) (storage.TakeResult, error) {
	var owned []storage.Ownership
	err := s.write(ctx, func(db *queries) (err error) {
		owned, err = take(ctx, db, p)
		return err
	})
	if err != nil {
		return storage.TakeResult{}, s.failed("outbox: take shards", err)
	}
	return storage.TakeResult{Owned: owned}, nil
}

func take(
	ctx context.Context, db *queries, p storage.TakeParams,
) ([]storage.Ownership, error) {
	if _, err := db.CountWrite(ctx, p.Relay[:]); err != nil {
		return nil, err
	}
	if mine, err := takeTurn(ctx, db, "take"); !mine {
		return nil, err
	}
	if err := expireRelays(ctx, db); err != nil {
		return nil, err
	}
	held := adapter.Map(p.Held, func(o storage.Ownership) int64 { return int64(o.Shard) })
	free, err := db.FreeShards(ctx, outboxdb.FreeShardsParams{
		Relay: p.Relay[:], Held: toList(held), Count: int64(p.Max),
	})
	if err != nil {
		return nil, err
	}
	owned := make([]storage.Ownership, len(free))
	for i, f := range free {
		owned[i] = storage.Ownership{
			Shard: int32(f.Shard), Fence: f.Fence + 1, Suspect: f.Suspect,
		}
		if err := db.TakeShard(ctx, outboxdb.TakeShardParams{
			Relay: p.Relay[:], Shard: f.Shard,
		}); err != nil {
			return nil, err
		}
	}
	return owned, nil
}

// Release implements storage.Store.
func (s *Store) Release(
	ctx context.Context, p storage.ReleaseParams,
) (storage.ReleaseResult, error) {
	err := s.write(ctx, func(db *queries) error {
		for _, o := range p.Owned {
			if err := db.ReleaseShard(ctx, outboxdb.ReleaseShardParams{
				Shard: int64(o.Shard), Fence: o.Fence, Relay: p.Relay[:],
			}); err != nil {
				return err
			}
		}
		return nil
	})
	return storage.ReleaseResult{}, s.failed("outbox: release shards", err)
}

// Leave implements storage.Store.
func (s *Store) Leave(ctx context.Context, p storage.LeaveParams) (storage.LeaveResult, error) {
	err := s.write(ctx, func(db *queries) error {
		return errors.Join(db.ReleaseAll(ctx, p.Relay[:]), db.DeleteRelay(ctx, p.Relay[:]))
	})
	return storage.LeaveResult{}, s.failed("outbox: leave", err)
}
