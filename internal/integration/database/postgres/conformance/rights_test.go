package conformance_test

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
)

func openWithRights(tables string) func(*testing.T) storesuite.InboxHarness[pgx.Tx] {
	return func(t *testing.T) storesuite.InboxHarness[pgx.Tx] {
		pool := openPlain(t)
		role := "outboxgen_test_" + strings.ToLower(rand.Text()[:12])
		if _, err := pool.Exec(t.Context(), `CREATE ROLE `+role+`;
			GRANT SELECT, INSERT, DELETE ON inbox TO `+role+`;
			GRANT SELECT, INSERT, UPDATE, DELETE ON `+tables+` TO `+role+`;
			GRANT SELECT, UPDATE, INSERT ON outbox TO `+role); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_, err := pool.Exec(context.WithoutCancel(t.Context()),
				`DROP OWNED BY `+role+`; DROP ROLE `+role)
			if err != nil {
				t.Error(err)
			}
		})
		config := pool.Config()
		config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, `SET ROLE `+role)
			return err
		}
		limited, err := pgxpool.NewWithConfig(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(limited.Close)
		s := events.NewStore(limited)
		h := inboxHarness(s, func(tx pgx.Tx) storesuite.Tx { return plainTx{tx, s} })
		h.Outbox = events.NewStore(pool)
		return h
	}
}
