package sqlstore

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/consumed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// ReadPositions implements consumed.Store.
func (s inbox) ReadPositions(
	ctx context.Context, consumer string,
) (map[string]consumed.Position, error) {
	rows, err := s.db.ListInboxPositions(ctx, consumer)
	positions := map[string]consumed.Position{}
	for _, r := range rows {
		positions[r.Source] = consumed.Position{
			Unhandled: r.Unhandled, LastRead: r.LastRead, LastIdentity: r.LastIdentity,
		}
	}
	return positions, s.failed("inbox: read a consumer's positions", err)
}

// SavePosition implements consumed.Store.
func (s inbox) SavePosition(
	ctx context.Context, consumer, source string, p consumed.Position,
) error {
	q := query.SaveInboxPositionParams{
		Consumer: consumer, Source: source,
		Unhandled: p.Unhandled, LastRead: p.LastRead, LastIdentity: p.LastIdentity,
	}
	err := s.engine.Write(ctx, func(db Queries) error { return db.SaveInboxPosition(ctx, q) })
	return s.failed("inbox: save a consumer's position", err)
}
