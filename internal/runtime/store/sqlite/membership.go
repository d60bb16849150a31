package sqlite

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

func (s *engine) Register(
	ctx context.Context, p eventstore.JoinParams,
) (warnings []string, _ error) {
	if err := s.Inspect(ctx); err != nil {
		return nil, err
	}
	if err := s.AddRelay(ctx, p); err != nil {
		return nil, err
	}
	return s.file.Warnings(ctx)
}

// Check implements eventstore.Relay. After SQLite restores a backup, the relay is unregistered or
// its lease has expired.
func (s *engine) Check(
	ctx context.Context, p eventstore.CheckParams,
) (eventstore.CheckResult, error) {
	if err := s.file.CheckFile(ctx, s.pool); err != nil {
		return eventstore.CheckResult{}, s.failed("outbox: check", err)
	}
	last, err := s.lastSeq(ctx)
	if err != nil {
		return eventstore.CheckResult{}, s.failed("outbox: check", err)
	}
	r, err := s.db.CheckRelay(ctx, p.Relay)
	switch {
	case err != nil:
		return eventstore.CheckResult{}, s.failed("outbox: check", err)
	case !r.Alive:
		return eventstore.CheckResult{}, eventstore.ErrLeaseLost
	}
	return eventstore.CheckResult{
		LastSeq: last, Writes: r.Writes, Relays: int(r.Relays), Free: int(r.Free),
	}, nil
}

// lastSeq returns the last seq that was assigned, from a system table that sqlc does not know.
func (s *engine) lastSeq(ctx context.Context) (last int64, err error) {
	const query = `SELECT coalesce(max(seq), 0) FROM sqlite_sequence WHERE name = ?`
	err = s.pool.QueryRowContext(ctx, query, s.Settings.Names.Outbox+"outbox").Scan(&last)
	return last, err
}

// TakeTurn always succeeds, since the transaction holds the only write lock.
func (*operations) TakeTurn(context.Context, string) (bool, error) { return true, nil }

func (db *operations) ExpireLeases(ctx context.Context) error {
	return errors.Join(db.ForgetRelays(ctx), db.ExpireRelays(ctx))
}
