package shop

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/examples/demo/play"
	"github.com/outboxgen/outboxgen/examples/demo/shop/internal/events"
)

func payments(ctx context.Context, db *sql.DB, store *events.Store) (*play.Payments, error) {
	_, err := db.ExecContext(ctx, "CREATE TABLE charges (number INTEGER PRIMARY KEY)")
	return &play.Payments{
		Middleware: store.ChargeCreateMiddleware(play.Customer),
		Charge: func(ctx context.Context) (n int, err error) {
			err = events.ChargeCreateTxFrom(ctx).
				QueryRowContext(ctx, "INSERT INTO charges DEFAULT VALUES RETURNING number").Scan(&n)
			return n, err
		},
		Count: func(ctx context.Context) (n int, err error) {
			err = db.QueryRowContext(ctx, "SELECT count(*) FROM charges").Scan(&n)
			return n, err
		},
	}, err
}
