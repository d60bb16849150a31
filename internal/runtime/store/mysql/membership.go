package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Join implements storage.Store.
func (s *Store) Join(ctx context.Context, p storage.JoinParams) (storage.JoinResult, error) {
	if err := s.inspect(ctx); err != nil {
		return storage.JoinResult{}, s.failed("outbox: join", err)
	}
	s.flushes.Store(s.server.ShowsUnflushed())
	err := s.write(ctx, func(db *queries) error { return s.join(ctx, db, p) })
	return s.joined(ctx, nil, err)
}

// Check implements storage.Store.
func (s *Store) Check(ctx context.Context, p storage.CheckParams) (storage.CheckResult, error) {
	r, err := s.onPrimary(ctx, (*queries).CheckRelay, p.Relay[:])
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return storage.CheckResult{}, storage.ErrLeaseLost
	case err != nil: // the tables may be missing only while a dump is restored
		return storage.CheckResult{}, fmt.Errorf("outbox: check: %w", err)
	}
	last, err := s.server.LastSeq(ctx)
	return storage.CheckResult{
		Incarnation: s.server.Incarnation(r.Server), LastSeq: last, Writes: r.Writes,
		Relays: int(r.Relays), Free: int(r.Free),
	}, err
}

// takeTurn reports whether this transaction is the only one that runs a task.
func takeTurn(ctx context.Context, db *queries, task string) (bool, error) {
	n, err := db.TryLock(ctx, outboxdb.TryLockParams{LockName: task, Seconds: 1})
	return n == 1, err
}

// expireRelays marks relays whose lease has ended. Their rows remain until their shards are taken,
// to warn the new owners that an event may have crashed the process.
func expireRelays(ctx context.Context, db *queries) error {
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
