//go:build servers

package relay_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// add enqueues numbered events of one key, with a call for each.
func (w *world) add(tx pgx.Tx, numbers ...int) {
	w.Helper()
	for _, n := range numbers {
		_, err := w.store.Enqueue(w.Context(), tx, thing("a", n))
		w.must(err)
	}
}

// takeNumbers deletes the pending events, and returns their numbers in order.
func (w *world) takeNumbers() []int {
	return query[[]int](w, `WITH gone AS (DELETE FROM outbox RETURNING seq, payload)
		SELECT array_agg((convert_from(payload, 'UTF8')::jsonb->>'n')::integer ORDER BY seq)
		FROM gone`)
}

func TestTransactSendsEventsWithTheCommit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec(`CREATE TABLE business (n integer)`)
	sent := new(tally)
	w.store = events.NewStore(connect(t, w.url, sent.trace,
		func(c *pgxpool.Config) { c.MaxConns = 1 }))
	for range 2 { // the first prepares the connection
		sent.reset()
		w.must(w.store.Transact(t.Context(), func(tx pgx.Tx) error {
			_, err := tx.Exec(t.Context(), `INSERT INTO business VALUES ($1)`, 1)
			w.add(tx, 1, 2, 3)
			return err
		}))
		w.equal("events", w.takeNumbers(), []int{1, 2, 3})
	}
	w.equal("round trips", sent.trips.Load(), 2)
	w.equal("statements", sent.total(), 5) // one of them makes the commit durable
}

func TestTransactKeepsTheMeaningOfATransaction(t *testing.T) {
	t.Parallel()
	direct := newWorld(t)
	for _, mode := range []pgx.QueryExecMode{
		pgx.QueryExecModeCacheStatement, pgx.QueryExecModeCacheDescribe,
		pgx.QueryExecModeDescribeExec, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol,
	} {
		t.Run(strings.ReplaceAll(mode.String(), " ", "_"), func(t *testing.T) {
			w := &world{T: t, pool: direct.pool}
			w.store = events.NewStore(connect(t, direct.url, func(c *pgxpool.Config) {
				c.ConnConfig.DefaultQueryExecMode, c.MaxConns = mode, 1
			}))
			w.transactCommits()
			w.transactRollsBack()
		})
	}
}

func (w *world) transactCommits() {
	ctx := w.Context()
	run := func(tx pgx.Tx, sql string) { _, err := tx.Exec(ctx, sql); w.must(err) }
	visible := func(db interface {
		QueryRow(context.Context, string, ...any) pgx.Row
	}) (n int) {
		w.must(db.QueryRow(ctx, `SELECT count(*) FROM outbox WHERE seq > $1`, 0).Scan(&n))
		return n
	}
	for name, f := range map[string]func(pgx.Tx){
		"only events": func(tx pgx.Tx) { w.add(tx, 1, 2, 3) },
		"a later query": func(tx pgx.Tx) {
			w.add(tx, 1, 2)
			w.equal("visible", visible(tx), 2)
			w.add(tx, 3)
		},
		"a savepoint": func(tx pgx.Tx) {
			w.add(tx, 1)
			run(tx, "SAVEPOINT s")
			w.add(tx, 9)
			run(tx, "ROLLBACK TO s")
			w.add(tx, 2, 3)
		},
		"a nested transaction": func(tx pgx.Tx) {
			w.add(tx, 1)
			nested, err := tx.Begin(ctx)
			w.must(err)
			w.add(nested, 8)
			w.add(tx, 9)
			w.must(nested.Rollback(ctx))
			w.add(tx, 2, 3)
		},
		"the connection": func(tx pgx.Tx) {
			w.add(tx, 1, 2)
			conn := tx.Conn()
			w.add(tx, 3)
			w.equal("visible", visible(conn), 3)
		},
		"headers, a delay and an invalid event": func(tx pgx.Tx) {
			w.add(tx, 1)
			enqueue := func(key string, n int64, o outbox.EnqueueOption) error {
				e := events.ThingHappenedV1{Entity: key, N: n}
				_, err := w.store.EnqueueThingHappenedV1(ctx, tx, e, o)
				return err
			}
			w.must(enqueue("a", 2, outbox.WithHeader("tenant", "größe")))
			w.must(enqueue("a", 9, outbox.After(eventually.Patience)))
			w.equal("invalid", errors.As(enqueue("", 8, outbox.After(0)), new(*outbox.EventError)),
				true)
			w.add(tx, 3)
		},
	} {
		w.must(w.store.Transact(ctx, func(tx pgx.Tx) error { f(tx); return nil }))
		w.equal(name, w.takeNumbers(), []int{1, 2, 3})
	}
	many := make([]int, 1100) // more than one statement holds
	for i := range many {
		many[i] = i + 1
	}
	w.must(w.store.Transact(ctx, func(tx pgx.Tx) error { w.add(tx, many...); return nil }))
	w.equal("many", w.takeNumbers(), many)
}

func (w *world) transactRollsBack() {
	ctx, declined := w.Context(), errors.New("declined")
	w.exec(`CREATE TABLE business (n integer);
		ALTER TABLE outbox ADD CONSTRAINT no CHECK (key <> 'b')`)
	defer w.exec(`DROP TABLE business; ALTER TABLE outbox DROP CONSTRAINT no`)
	var escaped pgx.Tx
	for want, f := range map[string]func(pgx.Tx) error{
		"declined":              func(pgx.Tx) error { return declined },
		"return nil to commit":  func(tx pgx.Tx) error { return tx.Commit(ctx) },
		"ended the transaction": func(tx pgx.Tx) error { return tx.Rollback(ctx) },
		"panic":                 func(pgx.Tx) error { panic(errors.New("panic")) },
		"rollback": func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, `SELECT 1 / $1::integer`, 0)
			w.equal("a server's error", errors.As(err, new(*pgconn.PgError)), true)
			return nil
		},
		"check constraint": func(tx pgx.Tx) error {
			_, err := w.store.Enqueue(ctx, tx, thing("b", 1))
			return err
		},
	} {
		err := func() (err error) {
			defer func() {
				if p := recover(); p != nil {
					err = p.(error)
				}
			}()
			return w.store.Transact(ctx, func(tx pgx.Tx) error {
				_, err := tx.Exec(ctx, `INSERT INTO business VALUES ($1)`, 1)
				w.must(err)
				w.add(tx, 1)
				escaped = tx
				return f(tx)
			})
		}()
		if err == nil || !strings.Contains(err.Error(), want) {
			w.Errorf("got %v, want an error with %q", err, want)
		}
		_, err = w.store.Enqueue(ctx, escaped, thing("a", 2))
		w.equal("a later enqueue fails", errors.Is(err, pgx.ErrTxClosed), true)
		w.equal(want+": rows", w.pending()+query[int](w, `SELECT count(*) FROM business`), 0)
	}
}
