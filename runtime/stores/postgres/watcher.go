package outboxpostgres

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/connbudget"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgcatalog"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// watchTimeout limits each use of the server. It excludes the wait for the budget.
const watchTimeout = 5 * time.Second

// settings precedes a query in its transaction. The timeouts keep one schema from delaying the
// others. The server may take a table for empty long after it has filled up, so scans are off.
const settings = `SELECT
	set_config('search_path', COALESCE(NULLIF($1, ''), current_setting('search_path')), true),
	set_config('lock_timeout', '100ms', true), set_config('statement_timeout', '2s', true),
	set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true)`

// watcher implements connbudget.Watcher. The budget may close its connection during Wait.
type watcher struct {
	server
	member    *connbudget.Member
	conn      *pgx.Conn // nil while it is closed
	notify    func(string)
	asked     bool // Listen has run on this connection
	listening bool

	mu    sync.Mutex
	open  int    // 1 while there is a connection, or one is being opened
	evict func() // set during Wait, until it is called
}

func (s server) watch(m *connbudget.Member) connbudget.Watcher {
	s.config = s.config.Copy()
	reportCapacity(s.config, m)
	return &watcher{server: s, member: m, notify: func(string) {}}
}

func (w *watcher) Query(ctx context.Context, schema, statement string, args, dest []any) error {
	if schema != "" {
		schema = pgx.Identifier{schema}.Sanitize()
	}
	reused := w.conn != nil
	err := w.query(ctx, schema, statement, args, dest)
	if reused && w.conn == nil && !pgconn.Timeout(err) { // the server may have closed only this one
		err = w.query(ctx, schema, statement, args, dest)
	}
	switch state := handlertx.SQLState(err); {
	case err == nil:
	case w.conn == nil:
		return fmt.Errorf("%w: %w", connbudget.ErrDisconnected, err)
	case state == "55P03", state == "57014": // the timeouts
		return fmt.Errorf("%w: %w", connbudget.ErrSlow, err)
	case state == "42P01", state == "42703": // no such table or column
		missing := fmt.Errorf("%w: %w", outbox.ErrMigrationMissing, err)
		return cmp.Or[error](w.checkServer(ctx), eventstore.MigrateAdvice{Err: missing})
	default:
		return cmp.Or(w.checkServer(ctx), err)
	}
	return nil
}

// checkServer returns an error if the server only imitates PostgreSQL, which explains a failure.
func (w *watcher) checkServer(ctx context.Context) error {
	defer w.closeIfBroken()
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	var version string
	_ = w.conn.QueryRow(ctx, "SELECT version()").Scan(&version) // the caller has an error already
	return pgcatalog.CheckServer(version)
}

func (w *watcher) query(ctx context.Context, path, statement string, args, dest []any) error {
	if err := w.ensure(ctx); err != nil {
		return err
	}
	defer w.closeIfBroken()
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	if w.member.ShouldCount(false) {
		if err := countConnections(ctx, w.conn.PgConn(), w.member); err != nil {
			return err
		}
	}
	var batch pgx.Batch
	batch.Queue(settings, path)
	batch.Queue(statement, args...)
	results := w.conn.SendBatch(ctx, &batch)
	_, err := results.Exec()
	return cmp.Or(err, results.QueryRow().Scan(dest...), results.Close())
}

func (w *watcher) ensure(ctx context.Context) (err error) {
	if w.conn != nil {
		return nil
	}
	w.setOpen(1)
	if err = w.member.Admit(ctx); err == nil {
		ctx, cancel := context.WithTimeout(ctx, watchTimeout)
		defer cancel()
		w.conn, err = w.connect(ctx,
			func(_ *pgconn.PgConn, n *pgconn.Notification) { w.notify(n.Payload) })
	}
	if w.member.SetFailing(err != nil); err != nil {
		w.setOpen(0)
	}
	return err
}

func (w *watcher) Listen(
	ctx context.Context, channel string, direct bool, notify func(string),
) bool {
	if w.conn == nil || w.asked {
		return w.listening
	}
	defer w.closeIfBroken()
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	w.asked, w.notify = true, notify
	var pid uint32
	err := w.conn.QueryRow(ctx, "SELECT pg_backend_pid()").Scan(&pid)
	if err == nil && (direct || pid == w.conn.PgConn().PID()) { // LISTEN is unsafe behind a pooler
		_, err = w.conn.Exec(ctx, "LISTEN "+pgx.Identifier{channel}.Sanitize())
		w.listening = err == nil
	}
	return w.listening
}

func (w *watcher) ReadOnly() bool {
	isOn := func(name string) bool { return w.conn.PgConn().ParameterStatus(name) == "on" }
	return w.conn != nil && (isOn("default_transaction_read_only") || isOn("in_hot_standby"))
}

func (w *watcher) Wait(ctx context.Context) {
	defer func() { <-ctx.Done() }()
	if w.conn == nil {
		return
	}
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	w.swapEvict(stop)
	for w.conn.PgConn().WaitForNotification(waiting) == nil {
	}
	if evicted := w.swapEvict(nil) == nil; evicted || ctx.Err() == nil {
		w.Close()
	}
}

func (w *watcher) swapEvict(evict func()) (previous func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	previous, w.evict = w.evict, evict
	return previous
}

func (w *watcher) setOpen(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.open = n
}

func (w *watcher) Count() (open, idle int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.evict != nil {
		idle = 1
	}
	return w.open, idle
}

func (w *watcher) CloseIdle(int) {
	if evict := w.swapEvict(nil); evict != nil {
		evict()
	}
}

func (w *watcher) closeIfBroken() {
	if w.conn.IsClosed() {
		w.Close()
	}
}

func (w *watcher) Close() {
	if w.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = w.conn.Close(ctx)
	}
	w.conn, w.asked, w.listening = nil, false, false
	w.setOpen(0)
}
