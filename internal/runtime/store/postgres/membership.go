package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Join implements storage.Store.
func (s *Store) Join(ctx context.Context, p storage.JoinParams) (storage.JoinResult, error) {
	misordered := s.checkOrder(ctx)
	if err := cmp.Or(s.inspect(ctx), misordered); err != nil {
		return storage.JoinResult{}, s.failed("outbox: join", err)
	}
	if err := s.protect(ctx); err != nil {
		return storage.JoinResult{}, s.failed("outbox: join", err)
	}
	s.move.Store(nil)
	if err := s.db.InsertShards(ctx, toInt(s.settings.Shards)); err != nil {
		return storage.JoinResult{}, s.failed("outbox: add shards", err)
	}
	err := s.db.InsertRelay(ctx, outboxdb.InsertRelayParams{
		Relay: toID(p.Relay), LeaseUs: p.Lease.Microseconds(),
	})
	return s.joined(ctx, nil, err)
}

// checkOrder returns an error if new events precede copied events of their keys. The store
// remembers a move, which may leave no trace once the sequence has passed the copied events.
func (s *Store) checkOrder(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	rows, err := s.db.FindMove(ctx, *cmp.Or(s.move.Load(), &outboxdb.FindMoveParams{}))
	if ctx.Err() != nil {
		return nil // a slow search must not keep the relay from ever starting
	} else if err != nil {
		return err
	}
	move := rows[0]
	s.move.Store(&outboxdb.FindMoveParams{LastCopied: move.LastCopied, MovedAt: move.MovedAt})
	if move.Overtaken {
		return fmt.Errorf("the data has moved, and new events precede copied ones: run sequences "+
			"--write --reason moved --moved-at %s", move.MovedAt.UTC().Format(time.RFC3339Nano))
	}
	return nil
}

// Check implements storage.Store.
func (s *Store) Check(ctx context.Context, p storage.CheckParams) (storage.CheckResult, error) {
	r, err := s.db.CheckRelay(ctx, toID(p.Relay))
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return storage.CheckResult{}, storage.ErrLeaseLost
	case err != nil:
		return storage.CheckResult{}, s.failed("outbox: check", err)
	}
	return storage.CheckResult{
		Incarnation: strconv.FormatInt(r.Files, 16), LastSeq: r.LastSeq,
		Relays: int(r.Relays), Free: int(r.Free), Connections: s.pool.countConnections(),
	}, nil
}

// Take implements storage.Store.
func (s *Store) Take(ctx context.Context, p storage.TakeParams) (storage.TakeResult, error) {
	if err := s.db.ExpireRelays(ctx); err != nil {
		return storage.TakeResult{}, s.failed("outbox: expire relays", err)
	}
	held, _ := ownedColumns(p.Held)
	rows, err := s.db.TakeShards(ctx, outboxdb.TakeShardsParams{
		Relay: toID(p.Relay), Held: held, Count: toInt(p.Max),
	})
	if err != nil {
		return storage.TakeResult{}, s.failed("outbox: take shards", err)
	}
	owned := make([]storage.Ownership, len(rows))
	for i, r := range rows {
		owned[i] = storage.Ownership{Shard: r.Shard, Fence: r.Fence, Suspect: r.Suspect}
	}
	return storage.TakeResult{Owned: owned}, nil
}

// Release implements storage.Store.
func (s *Store) Release(
	ctx context.Context, p storage.ReleaseParams,
) (storage.ReleaseResult, error) {
	shards, fences := ownedColumns(p.Owned)
	err := s.db.ReleaseShards(ctx, outboxdb.ReleaseShardsParams{
		Relay: toID(p.Relay), Shards: shards, Fences: fences,
	})
	return storage.ReleaseResult{}, s.failed("outbox: release shards", err)
}

// Leave implements storage.Store.
func (s *Store) Leave(ctx context.Context, p storage.LeaveParams) (storage.LeaveResult, error) {
	if err := s.db.LeaveRelay(ctx, toID(p.Relay)); err != nil {
		return storage.LeaveResult{}, s.failed("outbox: leave", err)
	}
	return storage.LeaveResult{}, nil
}

// Reset implements storage.Store.
func (s *Store) Reset(context.Context, storage.ResetParams) (storage.ResetResult, error) {
	s.pool.reset()
	return storage.ResetResult{}, nil
}

// ownedColumns returns slices that are never nil, since nil would be NULL in SQL.
func ownedColumns(owned []storage.Ownership) (shards []int32, fences []int64) {
	shards, fences = make([]int32, 0, len(owned)), make([]int64, 0, len(owned))
	for _, o := range owned {
		shards = append(shards, o.Shard)
		fences = append(fences, o.Fence)
	}
	return shards, fences
}
