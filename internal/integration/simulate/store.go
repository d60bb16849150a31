package simulate

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/memdir"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// schema adds a table to the fixture's, in which each handler records its label.
var schema = fixtures.Schema("sqlite/payments") + "; CREATE TABLE effect (label text)"

// Store is a database, as a program sees it that runs no service. What that program enqueues wakes
// no replica, so the replicas have to find it by polling.
type Store struct {
	*events.Store
	Location stores.Location

	w  *World
	db *sql.DB
}

// Single creates the store of a service that has only one.
func (w *World) Single() *Store {
	w.Helper()
	w.single = w.Create("")
	w.single.migrate()
	return w.single
}

// Add creates, migrates and lists stores of a service that has several.
func (w *World) Add(names ...string) (all []*Store) {
	w.Helper()
	for _, name := range names {
		s := w.Create(name)
		s.migrate()
		w.List(s.Location)
		all = append(all, s)
	}
	return all
}

// Create returns a store that is not listed and has no tables. The migrate command adds them.
func (w *World) Create(name string) *Store {
	w.Helper()
	url := "file:" + filepath.Join(memdir.New(w), "db") + "?_txlock=immediate" +
		"&_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)&_pragma=synchronous(full)"
	s := w.connect(stores.Location{Name: name, URL: url})
	w.Cleanup(s.close)
	// Connections that switch a new file to the write-ahead log at the same time can fail.
	w.Must(s.db.Ping())
	return s
}

// connect opens a store with a pool of its own, as each process does.
func (w *World) connect(l stores.Location) *Store {
	w.Helper()
	db, err := sql.Open("sqlite", l.URL)
	w.Must(err)
	db.SetMaxIdleConns(16) // a new connection has to parse the schema, which is slow
	return &Store{Store: events.NewStore(db), Location: l, w: w, db: db}
}

// Reopen returns the same database, as another process sees it.
func (s *Store) Reopen() *Store {
	s.w.Helper()
	other := s.w.connect(s.Location)
	s.w.Cleanup(other.close)
	return other
}

func (s *Store) close() { _ = s.db.Close() }

func (s *Store) migrate() {
	s.w.Helper()
	s.w.Must(migrate(s.w.Context(), s.db))
}

// migrate creates the tables, unless they exist.
func migrate(ctx context.Context, db *sql.DB) error {
	if _, err := db.ExecContext(ctx, "SELECT 1 FROM effect LIMIT 1"); err == nil {
		return nil
	}
	_, err := db.ExecContext(ctx, "BEGIN;"+schema+"; COMMIT")
	return err
}

func (s *Store) transact(f func(context.Context, *sql.Tx) error) {
	s.w.Helper()
	ctx := s.w.Context()
	s.w.Must(s.Transact(ctx, func(tx *sql.Tx) error { return f(ctx, tx) }))
}

// Exec runs a statement that writes.
func (s *Store) Exec(statement string) {
	s.w.Helper()
	s.transact(func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, statement)
		return err
	})
}

// Int returns the result of a query for one number.
func (s *Store) Int(query string, args ...any) (n int) {
	s.w.Helper()
	s.w.Must(s.db.QueryRowContext(s.w.Context(), query, args...).Scan(&n))
	return n
}

// Event enqueues an event with a new key, and returns the label of its handler.
func (s *Store) Event(options ...outbox.EnqueueOption) (label string) {
	s.w.Helper()
	e := events.ChargeCreatedV1{ChargeID: uuid.New()}
	s.transact(func(ctx context.Context, tx *sql.Tx) error {
		_, err := s.EnqueueChargeCreatedV1(ctx, tx, e, options...)
		return err
	})
	return "event " + e.EventKey()
}

// Job enqueues a job in the queue chores, and returns the label of its handler. The handler opens
// its transaction only after World.Before has returned, so it may be slow.
func (s *Store) Job(n int64, options ...jobs.Option) (label string) {
	s.w.Helper()
	s.transact(func(ctx context.Context, tx *sql.Tx) error {
		_, err := s.EnqueueChoreCallV1(ctx, tx, events.ChoreCallV1{N: n}, options...)
		return err
	})
	return fmt.Sprint("job ", n)
}

// Applied returns how many handlers with a label have committed in this store.
func (s *Store) Applied(label string) int {
	s.w.Helper()
	return s.Int("SELECT count(*) FROM effect WHERE label = ?", label)
}

// Await waits until the work with each label has been applied exactly once.
func (s *Store) Await(labels ...string) {
	s.w.Helper()
	for _, label := range labels {
		eventually.Equal(s.w, "effects of "+label, func() int { return s.Applied(label) }, 1)
	}
}
