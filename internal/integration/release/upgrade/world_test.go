//go:build servers

package upgrade_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"

	"github.com/outboxgen/outboxgen/internal/integration/release/upgrade/events"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// before is the number of migrations that create version 1 of each feature.
const before = 3

// beforeValidated is how many migrations precede version 5 of the outbox.
const beforeValidated = 10

// latest is how many migrations there are today, and outboxVersion the version of the outbox.
var (
	latest        = countMigrations("*.sql")
	outboxVersion = countMigrations("*_outboxgen_outbox_*.sql")
)

func countMigrations(pattern string) int64 {
	names, err := filepath.Glob(filepath.Join("migrations", pattern))
	if err != nil || len(names) < 2 {
		panic("upgrade: there are no migrations of today")
	}
	return int64(len(names))
}

// world is a database of the test's own, with a store on it.
type world struct {
	*testing.T
	pool  *pgxpool.Pool
	store *events.Store
}

func newWorld(t *testing.T) *world {
	t.Helper()
	pool := postgresenv.Open(t)
	return &world{T: t, pool: pool, store: events.NewStore(pool)}
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// migrate migrates the database up or down to a migration, as a team that uses goose would do.
func (w *world) migrate(to int64) {
	w.Helper()
	provider := w.goose()
	_, err := provider.UpTo(w.Context(), to)
	w.must(err)
	_, err = provider.DownTo(w.Context(), to)
	w.must(err)
}

func (w *world) goose() *goose.Provider {
	w.Helper()
	db := stdlib.OpenDBFromPool(w.pool)
	w.Cleanup(func() { _ = db.Close() })
	provider, err := goose.NewProvider(goose.DialectPostgres, db, os.DirFS("migrations"))
	w.must(err)
	return provider
}

func (w *world) exec(sql string) {
	w.Helper()
	_, err := w.pool.Exec(w.Context(), sql)
	w.must(err)
}

func (w *world) count(sql string) (n int) {
	w.Helper()
	w.must(w.pool.QueryRow(w.Context(), sql).Scan(&n))
	return n
}

func (w *world) inTx(f func(tx pgx.Tx) error) {
	w.Helper()
	w.must(pgx.BeginFunc(w.Context(), w.pool, f))
}

// enqueue adds a number of events to the outbox.
func (w *world) enqueue(steps int64) error {
	var list []events.Event
	for step := range steps {
		list = append(list, events.StepTakenV1{Walk: 1, Step: step})
	}
	return pgx.BeginFunc(w.Context(), w.pool, func(tx pgx.Tx) error {
		_, err := w.store.Enqueue(w.Context(), tx, list...)
		return err
	})
}

// says fails the test unless an error wraps another one and contains all words.
func (w *world) says(err, wrapped error, words ...string) {
	w.Helper()
	for _, word := range words {
		if err == nil || !strings.Contains(err.Error(), word) {
			w.Errorf("got error %v, want %q in it", err, word)
		}
	}
	w.wraps(err, wrapped)
}

// startRelay runs a relay until the test ends or calls stop.
func (w *world) startRelay(publisher outbox.Publisher, config outbox.Config) (stop func()) {
	w.Helper()
	config.Lease, config.PollInterval = 6*time.Second, 50*time.Millisecond
	relay, err := outbox.NewRelay(w.store, publisher, config)
	w.must(err)
	return servicetest.Go(w, func(ctx context.Context) error {
		err := relay.Run(ctx)
		// With so short a lease, a stalled relay may miss its time to leave.
		if ctx.Err() != nil && errors.Is(err, context.DeadlineExceeded) {
			w.Logf("the relay ended: %v", err)
			return nil
		}
		return err
	})
}

// logbook is a log that can be read while others write.
type logbook struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logbook) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logbook) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
