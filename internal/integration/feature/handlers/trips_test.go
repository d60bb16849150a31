//go:build servers

package handlers_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// trips is a pgx tracer that records each connection's round trips.
type trips struct {
	mu  sync.Mutex
	sql map[*pgx.Conn][]string
}

func (r *trips) add(conn *pgx.Conn, sql string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sql[conn] = append(r.sql[conn], sql)
}

func (r *trips) TraceQueryStart(
	ctx context.Context, conn *pgx.Conn, d pgx.TraceQueryStartData,
) context.Context {
	r.add(conn, d.SQL)
	return ctx
}

func (r *trips) TraceBatchStart(
	ctx context.Context, conn *pgx.Conn, d pgx.TraceBatchStartData,
) context.Context {
	var sql string
	for _, q := range d.Batch.QueuedQueries {
		sql += q.SQL + ";"
	}
	r.add(conn, sql)
	return ctx
}

func (*trips) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)     {}
func (*trips) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*trips) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}

const insertEffect = "INSERT INTO effect VALUES ($1)"

func inserts(value any) handler {
	return func(t tx) error {
		_, err := t.raw.(pgx.Tx).Exec(t, insertEffect, value)
		return err
	}
}

// runUnretained runs a job that is deleted when it is done.
func (w *world) runUnretained(h handler) {
	kind := &jobs.Type{Name: "chore.do", Version: 1, Queue: "unretained", Args: chore{}}
	_, err := w.enqueue(chore{kind})
	must(w.T, err)
	runner, err := jobs.NewRunner(w.jobs, jobs.Config{Logger: quiet},
		jobs.Queue{Name: kind.Queue, Routes: []jobs.Route{route(kind, h)}})
	must(w.T, err)
	_, err = runner.RunOnce(w.Context())
	must(w.T, err)
}

func TestJobTransactionOnPgx(t *testing.T) {
	t.Parallel()
	d := engines["pgx"].create(t)
	for name, test := range map[string]func(*world){
		"TakesTwoRoundTrips":               jobTrips,
		"SurvivesAChangeToItsRow":          changedJob,
		"SurvivesAnUnsendableFirstCommand": unsendable,
	} {
		t.Run(name, func(t *testing.T) { d.run(t, "job", test) })
	}
}

// trace gives w a new store, whose round trips it records.
func (w *world) trace() *trips {
	config, err := pgxpool.ParseConfig(w.url)
	must(w.T, err)
	seen := &trips{sql: map[*pgx.Conn][]string{}}
	config.ConnConfig.Tracer = seen
	pool, err := pgxpool.NewWithConfig(w.Context(), config)
	must(w.T, err)
	w.Cleanup(pool.Close)
	s := postgres.NewStore(pool)
	use(w, s, s.EnqueueChargeCreatedV1, postgres.ChargeCreatedV1{})
	return seen
}

func TestStoredMessageIsCheckedInTheRoundTripOfItsClaim(t *testing.T) {
	t.Parallel()
	engines["pgx"].create(t).run(t, "consumer", func(w *world) {
		seen := w.trace()
		handle := func(tx) error { return errRefused }
		w.want("first try", w.task()(func(t tx) error { return handle(t) }), failed)
		w.exec("UPDATE inbox_dead SET replaying = true, replays = 1")
		handle = tx.write
		must(w.T, w.upkeep(w.Context()))
		w.effects(1)
		seen.mu.Lock()
		defer seen.mu.Unlock()
		found := false
		for _, all := range seen.sql {
			for _, sql := range all {
				_, rest, _ := strings.Cut(sql, "ClaimFresh")
				found = found || strings.Contains(rest, "ReadMessageState ")
			}
		}
		w.want("the check follows the claim in one round trip", found, true)
	})
}

func TestStoreLeavesTheConnectionToAnAbandonedHandler(t *testing.T) {
	t.Parallel()
	engines["pgx"].create(t).run(t, "consumer", func(w *world) {
		// After a failure, the store usually asks such a connection whether it reaches a standby.
		const readOnly = "SET default_transaction_read_only = on"
		short, cancel := context.WithCancel(w.Context())
		defer cancel()
		w.timeout, w.cancelSlow = time.Hour, time.Hour
		w.wrappers = []inbox.Middleware{
			func(_ context.Context, _ *outbox.Message, next func(context.Context) error) error {
				return next(short)
			},
		}
		seen, kept := w.trace(), make(chan *pgx.Conn, 1)
		w.want("outcome", w.task()(func(t tx) error {
			conn := t.raw.(pgx.Tx).Conn()
			_, err := conn.Exec(w.Context(), readOnly)
			kept <- conn
			cancel()
			<-w.Context().Done()
			return err
		}), failed)
		seen.mu.Lock()
		defer seen.mu.Unlock()
		sent := seen.sql[<-kept]
		w.want("the connection's last statement", sent[len(sent)-1], readOnly)
		w.wrappers = nil
	})
}

func jobTrips(w *world) {
	seen := w.trace()
	w.runUnretained(inserts(1))
	w.effects(1)
	w.want("jobs left", w.count("job WHERE queue = 'unretained'"), 0)
	seen.mu.Lock()
	defer seen.mu.Unlock()
	found := false
	for _, all := range seen.sql {
		for n, sql := range all {
			if strings.Contains(sql, insertEffect) {
				found = strings.HasPrefix(sql, "BEGIN") && strings.Contains(all[n+1], ";COMMIT;")
			}
		}
	}
	w.want("BEGIN is in the handler's round trip, and COMMIT in the next", found, true)
}

func changedJob(w *world) {
	for change, effects := range map[string]int{"retention_us = 1e9": 1, "fence = fence + 1": 0} {
		w.runUnretained(func(t tx) error {
			w.exec("UPDATE job SET " + change + " WHERE queue = 'unretained'")
			return inserts(1)(t)
		})
		w.effects(effects)
		w.want(change, w.count("job WHERE queue = 'unretained' AND state = 'done'"), effects)
		w.exec("DELETE FROM job")
	}
}

// unsendable passes an argument that pgx cannot encode, which does not abort a transaction.
func unsendable(w *world) {
	try, h := w.task(), func(t tx) error {
		_ = inserts(make(chan int))(t)
		return t.write()
	}
	w.want("first try", try(h), done)
	w.effects(1)
}

func TestBatchReadsTheSettingsOnlyIfItsSessionMayHaveSome(t *testing.T) {
	t.Parallel()
	engines["pgx"].create(t).run(t, "consumer", func(w *world) {
		seen, ctx := &trips{sql: map[*pgx.Conn][]string{}}, w.Context()
		config, err := pgxpool.ParseConfig(w.url + "&pool_max_conns=1")
		must(t, err)
		config.ConnConfig.Tracer = seen
		pool, err := pgxpool.NewWithConfig(ctx, config)
		must(t, err)
		t.Cleanup(pool.Close)
		store := postgres.NewStore(pool)
		// batch returns a handler's lock_timeout after a statement that a wrapper has sent.
		batch := func(settings []string, byWrapper string) (timeout string, readsAll bool) {
			clear(seen.sql)
			run := func(tx pgx.Tx) error {
				if byWrapper != "" {
					_, err := tx.Exec(ctx, byWrapper)
					must(t, err)
				}
				p := consumerstore.BeginBatchParams{Consumer: "books", Settings: settings}
				b, err := parts.Of(store).Inbox.BeginBatch(ctx, tx, p)
				must(t, err)
				_, err = b.Next(ctx,
					consumerstore.ClaimParams{Consumer: "books", Event: uuid.New()})
				must(t, err)
				return tx.QueryRow(ctx, "SELECT current_setting('lock_timeout')").Scan(&timeout)
			}
			_, err := store.InTx(ctx, inboxstore.InTxParams[pgx.Tx]{
				Run: run, Options: storage.TxOptions{Owner: "books", Settings: settings},
			})
			must(t, err)
			return timeout, strings.Contains(fmt.Sprint(seen.sql), "FROM pg_settings")
		}
		plain := map[string]bool{}
		for range 4 { // the store's occasional check of its schema also counts as a statement
			plain[fmt.Sprint(batch(nil, ""))] = true
		}
		w.want("on a plain pool", plain["0false"], true)
		w.want("with named settings", fmt.Sprint(batch([]string{"app.region"}, "")), "0true")
		const set = "SELECT set_config('lock_timeout', '7s', true)"
		w.want("after a wrapper's statement", fmt.Sprint(batch(nil, set)), "7strue")
	})
}
