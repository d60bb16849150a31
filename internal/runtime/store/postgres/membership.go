package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

func (s *engine) Register(
	ctx context.Context, p eventstore.JoinParams,
) (warnings []string, _ error) {
	misordered := s.checkOrder(ctx)
	if err := cmp.Or(s.Inspect(ctx), misordered); err != nil {
		return nil, err
	}
	if err := s.Protect(ctx); err != nil {
		return nil, err
	}
	s.move.Store(nil)

	if err := s.db.InsertShards(ctx, s.Settings.Shards); err != nil {
		return nil, fmt.Errorf("add shards: %w", err)
	}
	return nil, s.db.InsertRelay(ctx,
		query.InsertRelayParams{Relay: p.Relay, LeaseUs: p.Lease.Microseconds()})
}

// checkOrder returns an error if new events precede copied events of their keys. The store
// remembers a move, which may leave no trace once the sequence has passed the copied events.
func (s *engine) checkOrder(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	rows, err := s.db.FindMove(ctx, *cmp.Or(s.move.Load(), &queries.FindMoveParams{}))
	if ctx.Err() != nil {
		return nil // a slow search must not keep the relay from ever starting
	} else if err != nil {
		return err
	}
	move := rows[0]
	s.move.Store(&queries.FindMoveParams{LastCopied: move.LastCopied, MovedAt: move.MovedAt})
	if move.Overtaken {
		return fmt.Errorf("the data has moved, and new events precede copied ones: run sequences "+
			"--write --reason moved --moved-at %s", move.MovedAt.UTC().Format(time.RFC3339Nano))
	}
	return nil
}

// Check implements eventstore.Relay.
func (s *engine) Check(
	ctx context.Context, p eventstore.CheckParams,
) (eventstore.CheckResult, error) {
	r, err := s.db.CheckRelay(ctx, p.Relay)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return eventstore.CheckResult{}, eventstore.ErrLeaseLost
	case err != nil:
		return eventstore.CheckResult{}, s.failed("outbox: check", err)
	}
	return eventstore.CheckResult{
		Incarnation: strconv.FormatInt(r.Files, 16), LastSeq: r.LastSeq,
		Relays: int(r.Relays), Free: int(r.Free), Connections: s.pool.countConnections(),
	}, nil
}

// Take implements eventstore.Relay.
func (s *engine) Take(ctx context.Context, p eventstore.TakeParams) (eventstore.TakeResult, error) {
	if err := s.db.ExpireRelays(ctx); err != nil {
		return eventstore.TakeResult{}, s.failed("outbox: expire relays", err)
	}
	held, _ := ownedColumns(p.Held)
	rows, err := s.db.TakeShards(ctx, queries.TakeShardsParams{
		Relay: p.Relay, Held: held, Count: p.Max,
	})
	if err != nil {
		return eventstore.TakeResult{}, s.failed("outbox: take shards", err)
	}
	owned := make([]eventstore.Ownership, len(rows))
	for i, r := range rows {
		owned[i] = eventstore.Ownership{Shard: int32(r.Shard), Fence: r.Fence, Suspect: r.Suspect}
	}
	return eventstore.TakeResult{Owned: owned}, nil
}

// Release implements eventstore.Relay.
func (s *engine) Release(
	ctx context.Context, p eventstore.ReleaseParams,
) (eventstore.ReleaseResult, error) {
	shards, fences := ownedColumns(p.Owned)
	err := s.db.ReleaseShards(ctx, queries.ReleaseShardsParams{
		Relay: p.Relay, Shards: shards, Fences: fences,
	})
	return eventstore.ReleaseResult{}, s.failed("outbox: release shards", err)
}

// Leave implements eventstore.Relay.
func (s *engine) Leave(
	ctx context.Context, p eventstore.LeaveParams,
) (eventstore.LeaveResult, error) {
	if err := s.db.LeaveRelay(ctx, p.Relay); err != nil {
		return eventstore.LeaveResult{}, s.failed("outbox: leave", err)
	}
	return eventstore.LeaveResult{}, nil
}

// Reset implements eventstore.Relay.
func (s *engine) Reset(context.Context, eventstore.ResetParams) (eventstore.ResetResult, error) {
	s.pool.reset()
	return eventstore.ResetResult{}, nil
}

// ownedColumns returns slices that are never nil, since nil would be NULL in SQL.
func ownedColumns(owned []eventstore.Ownership) (shards []int32, fences []int64) {
	shards, fences = make([]int32, 0, len(owned)), make([]int64, 0, len(owned))
	for _, o := range owned {
		shards = append(shards, o.Shard)
		fences = append(fences, o.Fence)
	}
	return shards, fences
}
