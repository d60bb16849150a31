package sqlite_test

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/pressly/goose/v3"

	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// world is a database file of the test's own with the tables of the catalogue plain.
type world struct {
	*testing.T
	driver, path string
	pool         *sql.DB
	store        *events.Store
}

func newWorld(t *testing.T, driver string) *world {
	t.Helper()
	w := &world{T: t, driver: driver, pool: open(t, driver, "plain")}
	w.path = query[string](w, `SELECT file FROM pragma_database_list WHERE name = 'main'`)
	w.store = events.NewStore(w.pool)
	return w
}

// again returns the same database as another process sees it: with a pool and a store of its own.
func (w *world) again(settings string) *world {
	w.Helper()
	other := *w
	other.pool = openFile(w.T, w.driver, w.path, settings)
	other.store = events.NewStore(other.pool)
	return &other
}

// migrate applies the migrations of the catalogue plain or personal.
func (w *world) migrate(catalogue string) {
	w.Helper()
	migrations := os.DirFS(fixtures + catalogue + "/migrations")
	if catalogue == "plain" {
		w.must(migrate.Files(w.Context(), w.pool, migrations))
		return
	}
	w.must(migrate.Up(w.Context(), goose.DialectSQLite3, w.pool, migrations))
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) equal(what string, got, want any) {
	w.Helper()
	if g, x := fmt.Sprint(got), fmt.Sprint(want); g != x {
		w.Fatalf("%s: got %s, want %s", what, g, x)
	}
}

func (w *world) exec(statement string, args ...any) {
	w.Helper()
	_, err := w.pool.ExecContext(w.Context(), statement, args...)
	w.must(err)
}

// query returns the one value that a statement selects.
func query[T any](w *world, statement string, args ...any) (value T) {
	w.Helper()
	w.must(w.pool.QueryRowContext(w.Context(), statement, args...).Scan(&value))
	return value
}

func (w *world) pending() int { return query[int](w, `SELECT count(*) FROM outbox`) }

// thing returns an event with a key.
func thing(key string, n int) events.Event {
	return events.ThingHappenedV1{Entity: key, N: int64(n)}
}

// things returns n events of a few keys.
func things(n int) []events.Event {
	list := make([]events.Event, n)
	for i := range list {
		list[i] = thing(fmt.Sprint("key ", i%7), i)
	}
	return list
}

// tryEnqueue enqueues events in one transaction.
func (w *world) tryEnqueue(list ...events.Event) error {
	tx, err := w.pool.BeginTx(w.Context(), nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if _, err := w.store.Enqueue(w.Context(), tx, list...); err != nil {
		return err
	}
	return tx.Commit()
}

func (w *world) enqueue(list ...events.Event) {
	w.Helper()
	w.must(w.tryEnqueue(list...))
}

// number returns the field n of an event's payload. Tests number the events of a key in ascending
// order.
func number(m *outbox.Message) int64 {
	var e struct{ N int64 }
	if err := json.Unmarshal(m.Payload, &e); err != nil {
		panic(err)
	}
	return e.N
}

// insert adds n pending events of a number of keys to all shards.
func (w *world) insert(n, keys int) {
	w.Helper()
	w.exec(`INSERT INTO outbox (shard, id, type, version, topic, key, payload, content_type)
		WITH RECURSIVE number (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM number WHERE i < $1)
		SELECT i % $2 % 16, randomblob(16), 'thing.happened', 1, 'things', 'key ' || (i % $2),
			CAST('{"entity":"key ' || (i % $2) || '","n":' || i || '}' AS BLOB), 'application/json'
		FROM number`, n, keys)
}

// quick returns a relay's configuration for tests: everything happens soon, and no lease ends while
// the machine is busy with something else.
func quick() outbox.Config {
	return outbox.Config{
		Lease: 2 * eventually.Patience, PublishTimeout: eventually.Patience,
		PollInterval:  50 * time.Millisecond,
		MinRetryDelay: 5 * time.Millisecond, MaxRetryDelay: 50 * time.Millisecond,
		Logger: slog.New(slog.DiscardHandler),
	}
}

// running is a relay at work.
type running struct {
	*outbox.Relay

	stop func()
}

// run runs a relay until it is stopped or the test ends.
func (w *world) run(store storage.Store, p outbox.Publisher, c outbox.Config) *running {
	w.Helper()
	relay, err := outbox.NewRelay(store, p, c)
	w.must(err)
	return &running{Relay: relay, stop: servicetest.Go(w, relay.Run)}
}

// published waits until n messages were published.
func (w *world) published(p *outboxtest.RecordingPublisher, n int) []outbox.Message {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), eventually.Patience)
	defer cancel()
	messages, err := p.Wait(ctx, n)
	if err != nil {
		w.Fatalf("%d of %d events were published: %v", len(messages), n, err)
	}
	return messages
}

// publisherFunc makes a publisher of a function.
type publisherFunc func(ctx context.Context, m *outbox.Message) error

func (f publisherFunc) Publish(ctx context.Context, m *outbox.Message) error { return f(ctx, m) }

// gate is a publisher that waits while it is closed.
type gate struct {
	next outbox.Publisher
	pass sync.RWMutex // held for writing while the gate is closed
}

func (g *gate) Publish(ctx context.Context, m *outbox.Message) error {
	g.pass.RLock()
	defer g.pass.RUnlock()
	return g.next.Publish(ctx, m)
}

// journal keeps what a relay logs.
type journal struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *journal) has(text string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return bytes.Contains(j.text.Bytes(), []byte(text))
}

// logging returns a configuration whose log is kept.
func logging() (outbox.Config, *journal) {
	c, j := quick(), &journal{}
	c.Logger = slog.New(slog.NewTextHandler(j, nil))
	return c, j
}

const fixtures = "../../../fixtures/sqlite/"
