package sqlite

import (
	"context"
	"database/sql"
	"math"

	"github.com/outboxgen/outboxgen/internal/runtime/store/reconcilestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Watermark implements storage.Store. With a single writer, events always become visible in seq
// order.
func (s *Store) Watermark(
	context.Context, storage.WatermarkParams,
) (storage.WatermarkResult, error) {
	return storage.WatermarkResult{Seq: math.MaxInt64}, nil
}

func (s *Store) endOfOutbox(ctx context.Context) (int64, error) { return s.lastSeq(ctx) }

// readDurable calls read, and makes sure that a power cut cannot undo the rows that it returns.
func (s *Store) readDurable[R any](
	ctx context.Context, read func(*queries) ([]R, error),
) ([]R, error) {
	rows, err := read(s.db)
	if err == nil && len(rows) > 0 {
		err = s.file.Flush(ctx)
	}
	return rows, err
}

func (s *Store) queryPage(ctx context.Context, p reconcilestore.Page) (*sql.Rows, error) {
	return s.pool.QueryContext(ctx, p.Query, p.After.Key, p.After.Since, p.Limit)
}
