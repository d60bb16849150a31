//go:build servers

package handlers_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

func TestHandlersRunOnAPoolFromNew2(t *testing.T) {
	t.Parallel()
	d := engines["pgx"].create(t)
	var options pgxpool.Options
	var connections atomic.Int64
	options.Connection.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		connections.Add(1)
		_, err := conn.Exec(ctx, "SET app.region = 'west'")
		return err
	}
	for _, mode := range []string{"cache_statement", "exec", "simple_protocol"} {
		url := d.url + "&pool_max_conns=2&default_query_exec_mode=" + mode
		pool, err := pgxpool.New2(t.Context(), url, options)
		must(t, err)
		t.Cleanup(pool.Close)
		w, s := &world{T: t, database: d, timeout: time.Minute}, events.NewStore(pool)
		use(w, s, s.EnqueueChargeCreatedV1, events.ChargeCreatedV1{ChargeID: uuid.New()})
		for w.kind = range w.kinds {
			joins(w)
		}
		var region string
		must(t, pool.QueryRow(t.Context(), "SHOW app.region").Scan(&region))
		w.want(mode+": the hook's setting", region, "west")

		before := connections.Load()
		reserved, err := parts.Of(s).Jobs.Reserve(t.Context())
		must(t, err)
		t.Cleanup(reserved.Close)
		must(t, reserved.Run(t.Context(), func(q jobstore.Statements) error {
			_, err := q.Now(t.Context())
			return err
		}))
		w.want(mode+": the hook ran on the runner's connection", connections.Load() > before, true)
	}
}
