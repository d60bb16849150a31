package postgres

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
)

func (s *engine) CheckKeyTables(ctx context.Context) error { return s.checkMigrated(ctx, s.db) }

func (s *engine) HandlerMayQueue() bool { return s.pool.slots().Busy(handlertx.Endpoints) }

func (s *engine) ReadKeyForReplay(ctx context.Context, id []byte) (keystore.Record, error) {
	r, err := sqlstore.ReadKey(ctx, s.db, id)
	return r, s.failed("read the key", err)
}

func (s *engine) ClaimKey(ctx context.Context, p keystore.ClaimParams) error {
	return s.pool.claimKey(ctx, p)
}

// SweepRecentKeys implements keystore.RecentKeys.
func (s *engine) SweepRecentKeys(
	ctx context.Context, within time.Duration, limit int,
) (int, error) {
	n, err := s.db.SweepRecentKeys(ctx,
		queries.SweepRecentKeysParams{WithinUs: within.Microseconds(), Count: limit})
	return int(n), s.failed("idempotency: sweep", err)
}
