//go:build servers

package relay_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const insertNumber = `INSERT INTO business VALUES ($1) RETURNING n`

// call sends one statement by a method of pgx.Tx.
type call func(ctx context.Context, tx pgx.Tx, sql string, args ...any) error

func byExec(ctx context.Context, tx pgx.Tx, sql string, args ...any) error {
	_, err := tx.Exec(ctx, sql, args...)
	return err
}

var calls = map[string]call{
	"Exec": byExec,
	"Query": func(ctx context.Context, tx pgx.Tx, sql string, args ...any) error {
		rows, _ := tx.Query(ctx, sql, args...)
		_, err := pgx.CollectRows(rows, pgx.RowTo[int])
		return err
	},
	"QueryRow": func(ctx context.Context, tx pgx.Tx, sql string, args ...any) error {
		return tx.QueryRow(ctx, sql, args...).Scan(new(int))
	},
	"SendBatch": func(ctx context.Context, tx pgx.Tx, sql string, args ...any) error {
		var b pgx.Batch
		b.Queue(sql, args...)
		return tx.SendBatch(ctx, &b).Close()
	},
	"CopyFrom": func(ctx context.Context, tx pgx.Tx, sql string, args ...any) error {
		table := pgx.Identifier{strings.Fields(sql)[2]}
		_, err := tx.CopyFrom(ctx, table, []string{"n"}, pgx.CopyFromRows([][]any{args}))
		return err
	},
}

// faults are statements that fail before the server runs them.
var faults = map[string]func(context.Context, pgx.Tx, call) error{
	"an unencodable argument": func(ctx context.Context, tx pgx.Tx, send call) error {
		return send(ctx, tx, insertNumber, make(chan int))
	},
	"an argument out of range": func(ctx context.Context, tx pgx.Tx, send call) error {
		return send(ctx, tx, insertNumber, int64(1)<<40)
	},
	"an extra argument": func(ctx context.Context, tx pgx.Tx, send call) error {
		return send(ctx, tx, insertNumber, 7, 8)
	},
	"an unencodable named argument": func(ctx context.Context, tx pgx.Tx, send call) error {
		return send(ctx, tx, `INSERT INTO business VALUES (@n)`, pgx.NamedArgs{"n": make(chan int)})
	},
	"a missing named argument": func(ctx context.Context, tx pgx.Tx, send call) error {
		return send(ctx, tx, `INSERT INTO business VALUES (@n)`, pgx.StrictNamedArgs{})
	},
	"a cancelled context": func(ctx context.Context, tx pgx.Tx, send call) error {
		ctx, cancel := context.WithCancel(ctx)
		cancel()
		return send(ctx, tx, insertNumber, 7)
	},
	"a syntax error": func(ctx context.Context, tx pgx.Tx, send call) error {
		return send(ctx, tx, `INSERT INTO missing VALUE $1`, 7)
	},
	// The store still knows this statement, while pgx forgets it and prepares it again.
	"a dropped table": func(ctx context.Context, tx pgx.Tx, send call) error {
		return send(ctx, tx, insertDropped, 7)
	},
}

const insertDropped = `INSERT INTO dropped VALUES ($1) RETURNING n`

// places are the points of a transaction at which outcome sends a faulty statement.
var places = []string{"first", "after an enqueue", "under a savepoint"}

// errorClass describes an error without the text that pgx adds in a batch.
func errorClass(err error) string {
	var server *pgconn.PgError
	switch {
	case err == nil:
		return "ok"
	case errors.As(err, &server):
		return server.Code
	case errors.Is(err, context.Canceled):
		return "cancelled"
	case errors.Is(err, pgx.ErrTxCommitRollback):
		return "rolled back"
	}
	return "refused by pgx"
}

// transactions returns the ways to run f in a transaction of the store.
func (w *world) transactions() map[string]func(f func(pgx.Tx) error) error {
	ctx := w.Context()
	inTx := func(f func(pgx.Tx) error) error {
		_, err := w.store.InTx(ctx, inboxstore.InTxParams[pgx.Tx]{Run: f})
		return err
	}
	return map[string]func(func(pgx.Tx) error) error{
		"Transact": func(f func(pgx.Tx) error) error { return w.store.Transact(ctx, f) },
		"InTx":     inTx,
		// The record of the second event travels with the first statement of f.
		"a batch": func(f func(pgx.Tx) error) error {
			ids := []outbox.ID{uuid.New(), uuid.New()}
			err := inTx(func(tx pgx.Tx) error {
				b, err := parts.Of(w.store).Inbox.BeginBatch(ctx, tx,
					consumerstore.BeginBatchParams{Consumer: "books", Events: ids})
				w.must(err)
				for _, id := range ids {
					_, err := b.Next(ctx, consumerstore.ClaimParams{Consumer: "books", Event: id})
					w.must(err)
					if id == ids[0] {
						w.must(byExec(ctx, tx, insertNumber, 0))
					}
				}
				return f(tx)
			})
			recorded := query[int](w, `SELECT count(*) FROM inbox WHERE event_id = ANY($1)`, ids)
			w.equal("events are recorded", recorded == len(ids), err == nil)
			return err
		},
	}
}

func TestFaultyStatementFailsAsInAnOrdinaryTransaction(t *testing.T) {
	t.Parallel()
	direct := newWorld(t)
	direct.exec(`CREATE TABLE business (n integer)`)
	for _, mode := range []pgx.QueryExecMode{
		pgx.QueryExecModeCacheStatement, pgx.QueryExecModeCacheDescribe,
		pgx.QueryExecModeDescribeExec, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol,
	} {
		t.Run(strings.ReplaceAll(mode.String(), " ", "_"), func(t *testing.T) {
			pool := connect(t, direct.url, func(c *pgxpool.Config) {
				c.ConnConfig.DefaultQueryExecMode, c.MaxConns = mode, 1
				c.ConnConfig.RuntimeParams["synchronous_commit"] = "off"
			})
			w := &world{T: t, pool: direct.pool, store: events.NewStore(pool)}
			ordinary := func(f func(pgx.Tx) error) error {
				return pgx.BeginFunc(t.Context(), pool, f)
			}
			for method, send := range calls {
				for name, fault := range faults {
					for _, place := range places {
						try := func(tx pgx.Tx) error { return fault(t.Context(), tx, send) }
						if name == "a dropped table" {
							w.forgetTable(ordinary)
						}
						want := w.outcome(ordinary, place, try)
						for kind, run := range w.transactions() {
							if got := w.outcome(run, place, try); !got.matches(want, kind) {
								t.Errorf("%s with %s, %s in %s:\ngot  %+v\nwant %+v",
									method, name, place, kind, got, want)
							}
						}
					}
				}
			}
		})
	}
}

// forgetTable uses a table in Transact, drops it, and lets pgx notice.
func (w *world) forgetTable(ordinary func(func(pgx.Tx) error) error) {
	insert := func(tx pgx.Tx) error {
		return calls["SendBatch"](w.Context(), tx, insertDropped, 7)
	}
	w.exec(`CREATE UNLOGGED TABLE dropped (n integer)`)
	w.must(w.store.Transact(w.Context(), insert))
	w.exec(`DROP TABLE dropped`)
	w.equal("a dropped table", errorClass(ordinary(insert)), "42P01")
}

// outcome is what the caller of a transaction sees, and what the transaction commits.
type outcome struct {
	fault, later, commit string // classes of errors
	rows, events         string
}

// matches allows for a handler's transaction, which explains an abort by an error of its own.
func (o outcome) matches(want outcome, kind string) bool {
	if kind != "Transact" && want.commit != "ok" && o.commit != "ok" && o.later != "ok" {
		o.later, o.commit = want.later, want.commit
	}
	return o == want
}

// outcome runs a transaction that ignores the error of fault, and continues.
func (w *world) outcome(
	run func(func(pgx.Tx) error) error, place string, fault func(pgx.Tx) error,
) (o outcome) {
	ctx := w.Context()
	o.commit = errorClass(run(func(tx pgx.Tx) error {
		if place != "first" {
			w.must(byExec(ctx, tx, insertNumber, 1))
			w.add(tx, 1)
		}
		if place == "under a savepoint" {
			w.must(byExec(ctx, tx, "SAVEPOINT s"))
			w.add(tx, 9)
		}
		o.fault = errorClass(fault(tx))
		if place == "under a savepoint" {
			_ = byExec(ctx, tx, "ROLLBACK TO s") // a failure shows in the later statement
		}
		o.later = errorClass(byExec(ctx, tx, insertNumber, 2))
		_, _ = w.store.Enqueue(ctx, tx, thing("a", 2))
		w.equal("rows outside the transaction", query[int](w, `SELECT count(*) FROM business`), 0)
		return nil
	}))
	o.events = fmt.Sprint(w.takeNumbers())
	o.rows = fmt.Sprint(query[[]int](w, `WITH gone AS (DELETE FROM business RETURNING n)
		SELECT array_agg(n ORDER BY n) FROM gone WHERE n > 0`))
	return o
}

func TestRefusedEnqueueCommitsOnlyAfterARollbackToASavepoint(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t), t.Context()
	w.exec(`CREATE TABLE business (n integer);
		ALTER TABLE outbox ADD CONSTRAINT no CHECK (key <> 'b')`)
	w.store = events.NewStore(connect(t, w.url, func(c *pgxpool.Config) { c.MaxConns = 1 }))
	for last, want := range map[string]string{
		"ROLLBACK TO s": "ok [1]", "RELEASE s": "rolled back []",
	} {
		err := w.store.Transact(ctx, func(tx pgx.Tx) error {
			w.must(byExec(ctx, tx, insertNumber, 1))
			w.add(tx, 1)
			w.must(byExec(ctx, tx, "SAVEPOINT s"))
			_, err := w.store.Enqueue(ctx, tx, thing("b", 9))
			w.equal("the enqueue", errorClass(err), "23514")
			_ = byExec(ctx, tx, last)
			return nil
		})
		w.equal(last, fmt.Sprint(errorClass(err), " ", w.takeNumbers()), want)
	}
}
