//go:build servers

package consumers_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// trips is a pgx tracer that counts round trips.
type trips struct{ atomic.Int64 }

func (c *trips) TraceQueryStart(
	ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData,
) context.Context {
	c.Add(1)
	return ctx
}

func (c *trips) TraceBatchStart(
	ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData,
) context.Context {
	c.Add(1)
	return ctx
}

func (*trips) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)     {}
func (*trips) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*trips) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}

const insertEffect = "INSERT INTO effect (n) VALUES ($1) RETURNING n"

type booking func(ctx context.Context, tx pgx.Tx, n int) error

func bookByExec(ctx context.Context, tx pgx.Tx, n int) error {
	_, err := tx.Exec(ctx, insertEffect, n)
	return err
}

// bookings are the ways in which a handler can send its first statement.
var bookings = map[string]booking{
	"Exec": bookByExec,
	"QueryRow": func(ctx context.Context, tx pgx.Tx, n int) error {
		return tx.QueryRow(ctx, insertEffect, n).Scan(&n)
	},
	"Query": func(ctx context.Context, tx pgx.Tx, n int) error {
		rows, _ := tx.Query(ctx, insertEffect, n)
		_, err := pgx.CollectExactlyOneRow(rows, pgx.RowTo[int])
		return err
	},
	"SendBatch": func(ctx context.Context, tx pgx.Tx, n int) error {
		var b pgx.Batch
		b.Queue(insertEffect, n).QueryRow(func(row pgx.Row) error { return row.Scan(&n) })
		return tx.SendBatch(ctx, &b).Close()
	},
	"NamedArgs": func(ctx context.Context, tx pgx.Tx, n int) error {
		_, err := tx.Exec(ctx, "INSERT INTO effect (n) VALUES (@n)", pgx.NamedArgs{"n": n})
		return err
	},
	"new statement": func(ctx context.Context, tx pgx.Tx, n int) error {
		return tx.QueryRow(ctx, fmt.Sprint(insertEffect, "+", n), n).Scan(&n)
	},
	"option": func(ctx context.Context, tx pgx.Tx, n int) error {
		return tx.QueryRow(ctx, insertEffect, pgx.QueryExecModeExec, n).Scan(&n)
	},
	"Conn": func(ctx context.Context, tx pgx.Tx, n int) error {
		return tx.Conn().QueryRow(ctx, insertEffect, n).Scan(&n)
	},
	"Begin": func(ctx context.Context, tx pgx.Tx, n int) error {
		return pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error { return bookByExec(ctx, tx, n) })
	},
	"CopyFrom": func(ctx context.Context, tx pgx.Tx, n int) error {
		_, err := tx.CopyFrom(ctx, pgx.Identifier{"effect"}, []string{"n"},
			pgx.CopyFromRows([][]any{{n}}))
		return err
	},
}

// runBatch runs messages as one batch, and returns the indexes of those that were fresh.
func runBatch(
	ctx context.Context, s inbox.Store[pgx.Tx], ids []outbox.ID, book booking,
) (called []int, err error) {
	_, err = s.InTx(ctx, inboxstore.InTxParams[pgx.Tx]{Run: func(tx pgx.Tx) error {
		b, err := parts.Of(s).Inbox.BeginBatch(ctx, tx,
			consumerstore.BeginBatchParams{Consumer: "books", Events: ids})
		for n := 0; n < len(ids) && err == nil; n++ {
			var fresh bool
			fresh, err = b.Next(ctx, consumerstore.ClaimParams{Consumer: "books", Event: ids[n]})
			if fresh && err == nil {
				called, err = append(called, n), book(ctx, tx, n)
			}
		}
		return err
	}})
	return called, err
}

func newIDs(n int) (ids []outbox.ID) {
	for range n {
		ids = append(ids, message(0).ID)
	}
	return ids
}

func TestInboxAddsNoRoundTripPerMessage(t *testing.T) {
	t.Parallel()
	var count trips
	pool, _ := openPostgreSQL(t,
		func(c *pgxpool.Config) { c.ConnConfig.Tracer, c.MaxConns = &count, 1 })
	fewest := func(f func() error) int64 { // the schema is checked now and then
		least := int64(1000)
		for range 3 {
			count.Store(0)
			must(t, f())
			least = min(least, count.Load())
		}
		return least
	}
	store := events.NewStore(pool)
	single := consumer(store, inbox.Config{},
		func(c context.Context, tx pgx.Tx, _ *outbox.Message) error { return bookByExec(c, tx, 1) })
	equal(t, "single message", fewest(func() error {
		_, err := single.Handle(t.Context(), message(1))
		return err
	}), 3)
	for _, name := range []string{"Exec", "QueryRow", "Query", "SendBatch", "NamedArgs"} {
		equal(t, name, max(20+4, fewest(func() error {
			_, err := runBatch(t.Context(), store, newIDs(20), bookings[name])
			return err
		})), 20+4)
	}
}

func TestBatchResetPrecedesEveryKindOfFirstStatement(t *testing.T) {
	t.Parallel()
	for mode := pgx.QueryExecModeCacheStatement; mode <= pgx.QueryExecModeSimpleProtocol; mode++ {
		pool, db := openPostgreSQL(t,
			func(c *pgxpool.Config) { c.ConnConfig.DefaultQueryExecMode = mode })
		for name, book := range bookings {
			for third, transactions := range map[string]int{
				`SELECT set_config('app.tenant', 'north', true),
					set_config('search_path', '', true),
					set_config('role', 'pg_monitor', true)`: 1,
				"SELECT set_config('session_authorization', 'pg_monitor', true)": 5,
				"SELECT set_config('transaction_read_only', 'on', true)":         5,
			} {
				execute(t, db, "DELETE FROM effect")
				deliverBatch(t, consumer(events.NewStore(pool), unsplitBatches(10),
					func(ctx context.Context, tx pgx.Tx, m *outbox.Message) error {
						n, _ := strconv.Atoi(string(m.Payload))
						err := book(ctx, tx, n)
						if n == 3 && err == nil {
							_, err = tx.Exec(ctx, third)
						}
						return err
					}))
				name := fmt.Sprint(mode, ", ", name, ": ", third)
				equal(t, name, column(t, db,
					"SELECT n FROM effect WHERE tenant IS DISTINCT FROM 'north' ORDER BY n"),
					"[0 1 2 3 4 5 6]")
				if mode != pgx.QueryExecModeDescribeExec { // it parses the claim before the reset
					equal(t, name, column(t, db, countTransactions)[0], transactions)
				}
			}
		}
	}
}

func TestBatchFailsEvenIfHandlerIgnoresFailedReset(t *testing.T) {
	t.Parallel()
	pool, db := openPostgreSQL(t, func(*pgxpool.Config) {})
	for name, book := range bookings {
		_, err := runBatch(t.Context(), events.NewStore(pool), newIDs(2),
			func(ctx context.Context, tx pgx.Tx, n int) error {
				ignored := book(ctx, tx, n)
				equal(t, name+": statement fails", ignored != nil, n == 1)
				if n == 1 {
					_ = tx.Commit(ctx)
					return nil
				}
				_, err := tx.Exec(ctx, "SELECT 1 AS n INTO TEMP scratch")
				return err
			})
		equal(t, name+": batch fails", err != nil, true)
		equal(t, name, column(t, db, "SELECT n FROM effect UNION SELECT 0 FROM inbox"), "[]")
	}
}

func TestBatchCallsNoHandlerForDuplicates(t *testing.T) {
	t.Parallel()
	pool, db := openPostgreSQL(t, func(*pgxpool.Config) {})
	store, ids := events.NewStore(pool), newIDs(4)
	_, err := runBatch(t.Context(), store, ids[1:2],
		func(context.Context, pgx.Tx, int) error { return nil })
	must(t, err)
	called, err := runBatch(t.Context(), store, append(ids, ids[2]),
		func(ctx context.Context, tx pgx.Tx, n int) error {
			elsewhere, err := runBatch(ctx, store, ids, bookByExec)
			equal(t, "called by another replica", elsewhere, "[]")
			return errors.Join(err, bookByExec(ctx, tx, n))
		})
	must(t, err)
	equal(t, "called", called, "[0 2 3]")
	equal(t, "records", column(t, db, "SELECT count(*) FROM inbox"), "[4]")
}

func TestBatchStopsAtHandlerThatCommits(t *testing.T) {
	t.Parallel()
	pool, db := openPostgreSQL(t, func(*pgxpool.Config) {})
	var kept pgx.Tx
	called, err := runBatch(t.Context(), events.NewStore(pool), newIDs(4),
		func(ctx context.Context, tx pgx.Tx, n int) (err error) {
			if kept, err = tx, bookByExec(ctx, tx, n); n == 1 {
				_, err = tx.Exec(ctx, "SELECT 1; COMMIT AND CHAIN")
			}
			return err
		})
	equal(t, "error", errors.Is(err, inbox.ErrTxEnded), true)
	equal(t, "called", called, "[0 1]")
	equal(t, "records", column(t, db, "SELECT count(*) FROM inbox"), "[0]")
	equal(t, "use after the end", bookByExec(t.Context(), kept, 9), pgx.ErrTxClosed)
}
