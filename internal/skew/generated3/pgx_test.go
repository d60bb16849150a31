//go:build servers

package generated3_test

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	todayPG "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/prefixed/events"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
)

// This module uses the oldest supported pgx, whose batches need a second Close after failed rows.
func TestFailedQueryKeepsItsConnectionOnTheOldestPgx(t *testing.T) {
	t.Parallel()
	pool, err := pgxpool.New(t.Context(), postgresenv.New(t).URL)
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	var conn *pgx.Conn
	if err := todayPG.NewStore(pool).Transact(t.Context(), func(tx pgx.Tx) error {
		var n int
		err := tx.QueryRow(t.Context(), "SELECT 1 / (random() * $1)::integer", 0).Scan(&n)
		conn = tx.Conn()
		return err
	}); err == nil {
		t.Fatal("the division by zero succeeded")
	}
	if conn.IsClosed() {
		t.Error("the connection was closed")
	}
}
