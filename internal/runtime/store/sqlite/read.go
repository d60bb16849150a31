package sqlite

import (
	"context"
	"math"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/portable"
	"github.com/outboxgen/outboxgen/internal/runtime/store/reconcilestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
)

// Watermark implements eventstore.Relay. With a single writer, events always become visible in seq
// order.
func (s *engine) Watermark(
	context.Context, eventstore.WatermarkParams,
) (eventstore.WatermarkResult, error) {
	return eventstore.WatermarkResult{Seq: math.MaxInt64}, nil
}

func (s *engine) EndOfOutbox(ctx context.Context) (int64, error) { return s.lastSeq(ctx) }

func (s *engine) ReadDurable(
	ctx context.Context, read func(portable.Queries) (found bool, _ error),
) error {
	found, err := read(s.db)
	if err != nil || !found {
		return err
	}
	return s.file.Flush(ctx)
}
func (s *engine) ReconcileRows(
	ctx context.Context, p reconcilestore.Page,
) ([]reconcilestore.Row, error) {
	rows, err := s.pool.QueryContext(ctx, p.Query, p.After.Key, p.After.Since, p.Limit)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	return sqlstore.ScanPage(rows)
}
