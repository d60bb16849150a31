package sqlite

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Join implements storage.Store.
func (s *Store) Join(ctx context.Context, p storage.JoinParams) (storage.JoinResult, error) {
	var warnings []string
	err := s.inspect(ctx)
	if err == nil {
		err = s.write(ctx, func(db *queries) error { return s.join(ctx, db, p) })
	}
	if err == nil {
		warnings, err = s.file.Warnings(ctx)
	}
	return s.joined(ctx, warnings, err)
}

// Check implements storage.Store. After SQLite restores a backup, the relay is unregistered or its
// lease has expired.
func (s *Store) Check(ctx context.Context, p storage.CheckParams) (storage.CheckResult, error) {
	if err := s.file.CheckFile(ctx, s.pool); err != nil {
		return storage.CheckResult{}, s.failed("outbox: check", err)
	}
	last, err := s.lastSeq(ctx)
	if err != nil {
		return storage.CheckResult{}, s.failed("outbox: check", err)
	}
	r, err := s.db.CheckRelay(ctx, p.Relay[:])
	switch {
	case err != nil:
		return storage.CheckResult{}, s.failed("outbox: check", err)
	case !r.Alive:
		return storage.CheckResult{}, storage.ErrLeaseLost
	}
	return storage.CheckResult{
		LastSeq: last, Writes: r.Writes, Relays: int(r.Relays), Free: int(r.Free),
	}, nil
}

// lastSeq returns the last seq that was assigned, from a system table that sqlc does not know.
func (s *Store) lastSeq(ctx context.Context) (last int64, err error) {
	const query = `SELECT coalesce(max(seq), 0) FROM sqlite_sequence WHERE name = ?`
	err = s.pool.QueryRowContext(ctx, query, s.settings.Names.Outbox+"outbox").Scan(&last)
	return last, err
}

// takeTurn always succeeds, since the transaction holds the only write lock.
func takeTurn(context.Context, *queries, string) (bool, error) { return true, nil }

func expireRelays(ctx context.Context, db *queries) error {
	return errors.Join(db.ForgetRelays(ctx), db.ExpireRelays(ctx))
}
