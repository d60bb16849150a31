package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/queries"
)

func (s *engine) Register(
	ctx context.Context, p eventstore.JoinParams,
) (warnings []string, _ error) {
	if err := s.Inspect(ctx); err != nil {
		return nil, err
	}
	s.flushes.Store(s.server.ShowsUnflushed())
	return nil, s.AddRelay(ctx, p)
}

// Check implements eventstore.Relay.
func (s *engine) Check(
	ctx context.Context, p eventstore.CheckParams,
) (eventstore.CheckResult, error) {
	if err := s.server.InspectIfLossy(ctx); err != nil { // a relay must not publish meanwhile
		return eventstore.CheckResult{}, fmt.Errorf("outbox: check: %w", err)
	}
	r, err := s.onPrimary(ctx, (*operations).CheckRelay, p.Relay)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return eventstore.CheckResult{}, eventstore.ErrLeaseLost
	case err != nil: // the tables may be missing only while a dump is restored
		return eventstore.CheckResult{}, fmt.Errorf("outbox: check: %w", err)
	}
	last, err := s.server.LastSeq(ctx)
	return eventstore.CheckResult{
		Incarnation: s.server.Incarnation(r.Server), LastSeq: last, Writes: r.Writes,
		Relays: int(r.Relays), Free: int(r.Free),
	}, err
}

func (db *operations) TakeTurn(ctx context.Context, task string) (bool, error) {
	n, err := db.TryLock(ctx, queries.TryLockParams{LockName: task, Seconds: 1})
	return n == 1, err
}

// ExpireLeases marks relays whose lease has ended. Their rows remain until their shards are taken,
// to warn the new owners that an event may have crashed the process.
func (db *operations) ExpireLeases(ctx context.Context) error {
	relays, err := db.LockExpiredRelays(ctx)
	for _, r := range relays {
		owned, err := db.OwnedShards(ctx, r.Relay)
		if err == nil && len(owned) == 0 {
			err = db.DeleteRelay(ctx, r.Relay)
		} else if err == nil && r.Expired == 0 {
			err = db.ExpireRelay(ctx, r.Relay)
		}
		if err != nil {
			return err
		}
	}
	return err
}
