//go:build unix && servers

package faults_test

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	payments "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
)

// cutOff is longer than a relay's lease, and than the time that an endpoint gives its commit.
const cutOff = 12 * time.Second

// cutOffAndPromote cuts the synchronous standby off, so that commits wait and are interrupted, and
// then promotes it. Nothing that the standby lacks may have been published, acknowledged or
// answered, so the check allows for no loss.
func (p *postgres) cutOffAndPromote(w *world) string {
	w.Helper()
	// The code of the former release does not wait for the standby.
	if p.isFormer {
		p.migrate(w)
	}
	for _, process := range w.processes {
		if process.release != thisRelease {
			w.roll(process, thisRelease)
		}
	}

	standby := p.startStandby(w, true)
	client := p.startRequests(w)
	w.advance(200)
	w.eventually("a request is answered", func() bool { return len(client.answered) > 0 })

	p.leaveBehind(w, standby.URLOf(p.db))
	const transactions = `SELECT count(*) FROM truth`
	before := w.count(transactions)
	pause(w.Context(), cutOff/2)
	// A consumer's timeout is longer still. A restart would interrupt its commit in the same way.
	p.exec(w, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
		WHERE wait_event = 'SyncRep' AND application_name LIKE 'consumer%'`)
	pause(w.Context(), cutOff/2)
	interrupted := w.count(transactions) - before

	p.replacePrimary(w, standby)
	client.stop()
	for len(client.answered) > 0 {
		key := <-client.answered
		if !holds(w.Context(), standby.URLOf(client.db),
			`(SELECT count(*) FROM request WHERE key = '`+key+`') = 1`) {
			w.Errorf("the request %s was answered, and does not have exactly one effect", key)
		}
	}
	return fmt.Sprint("which lacks ", interrupted, " interrupted commits of producers")
}

// requests is a client that repeats each request until an endpoint answers it.
type requests struct {
	db       postgresenv.Database
	answered chan string // the keys
	stop     func()
}

// startRequests serves an endpoint in a database of its own, because the installation has none.
func (p *postgres) startRequests(w *world) *requests {
	w.Helper()
	db, err := p.server.CreateDatabase(w.Context())
	must(w.T, err)
	must(w.T, execAt(w.Context(), db.URL,
		fixtures.Schema("postgresql/payments")+"; CREATE TABLE request (key text)"))
	pool, err := pgxpool.New(w.Context(), db.URL)
	must(w.T, err)

	store := payments.NewStore(pool)
	endpoint := &idempotency.Endpoint{Name: "request", Timeout: 500 * time.Millisecond}
	send := func(ctx context.Context, key string) error {
		_, err := idempotency.Do(ctx, store, endpoint, idempotency.Request{Scope: "a", Key: key},
			func(ctx context.Context, tx pgx.Tx) ([]byte, error) {
				_, err := tx.Exec(ctx, "INSERT INTO request VALUES ($1)", key)
				return nil, err
			})
		return err
	}

	r := &requests{db: db, answered: make(chan string, 10_000)}
	r.stop = servicetest.Go(w, func(ctx context.Context) error {
		defer pool.Close()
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
