package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
)

func (s *engine) ForPeek(p eventstore.PeekParams) sqlstore.Queries {
	if p.On == nil {
		return s.db
	}
	return s.queriesOn(elsewhere{on: p.On})
}

// elsewhere passes a query of one row to eventstore.PeekParams.On.
type elsewhere struct {
	queries.Conn // nil, since no other method is called
	on           func(ctx context.Context, statement string, args, dest []any) error
}

// QueryRow implements queries.Conn.
func (e elsewhere) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	return scanFunc(func(dest []any) error { return e.on(ctx, sql, args, dest) })
}

type scanFunc func(dest []any) error

// Scan implements pgx.Row.
func (f scanFunc) Scan(dest ...any) error { return f(dest) }
