//go:build servers

package operate_test

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
)

// forMySQL translates the scripts' statements.
var forMySQL = strings.NewReplacer("INDEX outbox_dead_order",
	"INDEX outbox_dead_order ON outbox_dead")

func onMySQL(t *testing.T) *service {
	t.Helper()
	pool := mysqlenv.Migrated(t, fixtures.Schema("mysql/plain")).Open(t)
	store := mysql.NewStore(pool)
	s := &service{
		config: servicetest.OnStore(store, mysql.PayloadTypes()...),
		enqueue: func(ctx context.Context, strict bool, key string, n int64) error {
			var events []mysql.Event
			for i := range n {
				if strict {
					events = append(events, mysql.StrictHappenedV1{Entity: key, N: i + 1})
				} else {
					events = append(events, mysql.ThingHappenedV1{Entity: key, N: i + 1})
				}
			}
			return store.Transact(ctx, func(tx *sql.Tx) error {
				_, err := store.Enqueue(ctx, tx, events...)
				return err
			})
		},
		hour:    "3600000000",
		literal: func(data []byte) string { return fmt.Sprintf("x'%x'", data) },
		sql: func(ctx context.Context, statement string) error {
			_, err := pool.ExecContext(ctx, forMySQL.Replace(statement))
			return err
		},
	}
	s.inbox = mysql.NewWitness(store, onMySQLTx{&s.witness})
	return s
}

type onMySQLTx struct{ *witness }

func (w onMySQLTx) HandleThingHappenedV1(
	_ context.Context, _ mysql.WitnessTx, e mysql.ThingHappenedV1,
) error {
	return w.handle(e.N)
}
