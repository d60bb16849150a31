//go:build servers

package reconcile_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/personal/events"
)

func TestReconcileReportsItsCoverage(t *testing.T) {
	onEachEngine(t, func(w *world) {
		w.charge(96 * time.Hour)
		w.must(w.enqueue(w.charge(time.Hour)))
		w.run("reconcile --newer 720h", 0, "rows checked: 1,")
		w.run("reconcile --newer 720h", 0, "older rows were not checked")
		if !w.isMySQL && !w.isSQLite {
			w.testRowSecurity()
		}
	})
}

// useNewRole makes commands connect with a role that owns nothing.
func (w *world) useNewRole() {
	role := "app_" + uuid.NewString()[:8]
	w.exec("CREATE ROLE " + role + " IN ROLE pg_read_all_data, pg_write_all_data")
	config, err := pgxpool.ParseConfig("")
	w.must(err)
	conn, err := w.db.Conn(w.Context())
	w.must(err)
	w.must(conn.Raw(func(c any) error {
		config.ConnConfig = c.(*stdlib.Conn).Conn().Config()
		return nil
	}))
	w.must(conn.Close())
	config.ConnConfig.OnNotification = nil // belongs to the other connection
	config.ConnConfig.RuntimeParams["role"] = role
	pool, err := pgxpool.NewWithConfig(w.Context(), config)
	w.must(err)
	w.Cleanup(pool.Close)
	w.config.Service.Store = events.NewStore(pool)
}

func (w *world) testRowSecurity() {
	w.useNewRole()
	w.exec("ALTER TABLE charges ENABLE ROW LEVEL SECURITY")
	w.run("reconcile", 2, "no row is visible")
	w.run("verify", 1, "no row is visible")
	w.exec("CREATE POLICY old ON charges USING (created_at < now() - interval '1 day')")
	w.run("reconcile", 0, "may hide rows of charges")
	w.exec("CREATE POLICY everything ON charges FOR SELECT USING (true)")
	w.run("reconcile", 0, "No events are missing.")
	w.exec("CREATE POLICY closed ON charges AS RESTRICTIVE USING (false)")
	w.run("reconcile", 2, "no row is visible")

	w.exec("ALTER TABLE charges RENAME TO base") // a view reads with its owner's rights
	w.exec("CREATE VIEW charges AS SELECT * FROM base")
	w.run("reconcile", 0, "No events are missing.")
	w.exec("ALTER VIEW charges OWNER TO pg_read_all_data")
	w.run("reconcile", 2, "base has row-level security")
}
