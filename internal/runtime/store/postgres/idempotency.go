package postgres

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
)

func (s *Store) checkKeyTables(ctx context.Context, db *queries) error {
	return s.checkMigrated(ctx, db)
}

// readKeyForReplay reads a key without its lock.
func (s *Store) readKeyForReplay(ctx context.Context, id []byte) (keystore.Record, error) {
	return s.keyRecord(s.db.ReadKey(ctx, id))
}

func (s *Store) handlerMayQueue() bool { return s.pool.isBusy() }

// SweepRecentKeys is SweepKeys for the keys that expired within the given time.
func (s Keys[Tx]) SweepRecentKeys(
	ctx context.Context, within time.Duration, limit int,
) (int, error) {
	n, err := s.change(ctx, (*queries).SweepRecentKeys,
		outboxdb.SweepRecentKeysParams{WithinUs: within.Microseconds(), Count: toInt(limit)})
	return int(n), s.failed("idempotency: sweep", err)
}
