//go:build servers

package postgresenv

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

func TestCopiesOfATemplateAreIndependent(t *testing.T) {
	t.Parallel()
	template := Template{Prepare: func(ctx context.Context, pool *pgxpool.Pool) error {
		_, err := pool.Exec(ctx, "CREATE TABLE visit AS SELECT 0 AS n")
		return err
	}}
	for range 2 {
		conn, err := pgx.Connect(t.Context(), template.New(t).URL)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(t.Context())
		var n int
		err = conn.QueryRow(t.Context(), "UPDATE visit SET n = n + 1 RETURNING n").Scan(&n)
		if err != nil || n != 1 {
			t.Errorf("got %d visits and error %v, want 1 visit", n, err)
		}
	}
}
