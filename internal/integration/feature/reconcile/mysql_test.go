//go:build servers

package reconcile_test

import (
	"context"
	"database/sql"
	"strings"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/personal/events"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/reconcile"
)

// forMySQL translates the tests' statements.
var forMySQL = strings.NewReplacer(`"`, "`", "$1", "?", "$2", "?", " key,", " `key`,",
	" uuid", " char(36)", "timestamptz", "timestamp(6) NULL", "AS text", "AS char",
	"text DEFAULT", "char(9) DEFAULT")

// mysql gives the store a pool with these DSN parameters. The test's own pool uses UTC.
func (w *world) mysql(params ...string) {
	ctx := w.Context()
	database := mysqlenv.Migrated(w.T, fixtures.Schema("mysql/personal"))
	s := events.NewStore(database.Open(w.T, params...))
	w.store, w.config.Service.Handlers.Types, w.isMySQL = s, events.PayloadTypes(), true
	w.db = database.Open(w.T, "time_zone='%2B00:00'")
	w.enqueue = func(id uuid.UUID, opts ...outbox.EnqueueOption) error {
		return s.Transact(ctx, func(tx *sql.Tx) error {
			_, err := s.EnqueueChargeCreatedV1(ctx, tx, events.ChargeCreatedV1{ID: id}, opts...)
			return err
		})
	}
	w.config.Repairs = []reconcile.Repair{s.RepairChargeCreatedV1(
		func(_ context.Context, _ *sql.Tx, key string) (e events.ChargeCreatedV1, err error) {
			e.ID, err = w.rebuild(key)
			return e, err
		})}
}
