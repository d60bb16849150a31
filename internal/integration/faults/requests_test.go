//go:build unix && servers

package faults_test

import (
	"context"
	"database/sql"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	mysqlpayments "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	payments "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// requests is a client that repeats each request until an endpoint answers it.
type requests struct {
	answered chan string // the keys
	stop     func()
}

// requestTable has the effects of the requests.
const requestTable = "CREATE TABLE request (id text)"

// hasOneEffect returns a condition in SQL.
func hasOneEffect(key string) string {
	return `(SELECT count(*) FROM request WHERE id = '` + key + `') = 1`
}

// startRequests serves an endpoint in a database of its own, because the installation has none.
func (p *postgres) startRequests(w *world) (*requests, postgresenv.Database) {
	w.Helper()
	db, err := p.server.CreateDatabase(w.Context())
	must(w.T, err)
	must(w.T, execAt(w.Context(), db.URL, fixtures.Schema("postgresql/payments")+";"+requestTable))
	pool, err := pgxpool.New(w.Context(), db.URL)
	must(w.T, err)

	record := func(ctx context.Context, tx pgx.Tx, key string) error {
		_, err := tx.Exec(ctx, "INSERT INTO request VALUES ($1)", key)
		return err
	}
	return sendRequests(w, payments.NewStore(pool), record, pool.Close), db
}

func (m *mysqlServer) startRequests(w *world) (*requests, mysqlenv.Database) {
	w.Helper()
	db, err := m.server.CreateDatabase(w.Context()) // it ends with its server
	must(w.T, err)
	must(w.T, db.Run(w.Context(), fixtures.Schema("mysql/payments")+requestTable))
	pool, err := sql.Open("mysql", db.DSN)
	must(w.T, err)

	record := func(ctx context.Context, tx *sql.Tx, key string) error {
		_, err := tx.ExecContext(ctx, "INSERT INTO request VALUES (?)", key)
		return err
	}
	return sendRequests(w, mysqlpayments.NewStore(pool), record, func() { _ = pool.Close() }), db
}

func sendRequests[Tx any](
	w *world, store storage.Store, record func(context.Context, Tx, string) error,
	closePool func(),
) *requests {
	endpoint := &idempotency.Endpoint{Name: "request", Timeout: 500 * time.Millisecond}
	send := func(ctx context.Context, key string) error {
		_, err := idempotency.Do(ctx, store, endpoint, idempotency.Request{Scope: "a", Key: key},
			func(ctx context.Context, tx Tx) ([]byte, error) { return nil, record(ctx, tx, key) })
		return err
	}

	r := &requests{answered: make(chan string, 10_000)}
	r.stop = servicetest.Go(w, func(ctx context.Context) error {
		defer closePool()
		for key := uuid.NewString(); ctx.Err() == nil; pause(ctx, 200*time.Millisecond) {
			if send(ctx, key) == nil {
				r.answered <- key
				key = uuid.NewString()
			}
		}
		return nil
	})
	return r
}

// check stops the client, and fails the test unless each answered request had exactly one effect.
func (r *requests) check(w *world, hadOneEffect func(key string) bool) {
	w.Helper()
	r.stop()
	for len(r.answered) > 0 {
		if key := <-r.answered; !hadOneEffect(key) {
			w.Errorf("the request %s was answered, and does not have exactly one effect", key)
		}
	}
}
