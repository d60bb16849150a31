// Package mysql tests the stores that are generated for MySQL and MariaDB, as an ordinary user.
package mysql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/integration/database/mysql/watchedpool"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// patience limits the wait for published events. It is shorter than the interval of the relay's
// sweep, which would hide a skipped event.
const patience = 50 * time.Second

// world is a database with the tables of a fixture.
type world struct {
	*testing.T
	database mysqlenv.Database
	pool     *sql.DB
	store    *events.Store
}

func newWorld(t *testing.T) *world { return worldIn(t, mysqlenv.New(t), "plain") }

func worldIn(t *testing.T, database mysqlenv.Database, fixture string) *world {
	t.Helper()
	w := (&world{T: t, database: database}).with("multiStatements=true")
	dir := os.DirFS("../../../fixtures/mysql/" + fixture + "/migrations")
	w.must(migrate.Files(t.Context(), w.pool, dir))
	w.must(w.pool.Close())
	return w.with()
}

// These options of with choose a watched pool. The second puts another wrapper inside, through
// which transactions must begin and end.
const (
	watch        = "watch"
	watchWrapped = "watch wrapped"
)

// with returns the same database through another pool, with DSN options.
func (w *world) with(options ...string) *world {
	if i := slices.Index(options, watch); i >= 0 {
		pool := watchedpool.Open(w.T, w.database.With(slices.Concat(options[:i], options[i+1:])...))
		return &world{w.T, w.database, pool, events.NewStore(pool)}
	}
	if i := slices.Index(options, watchWrapped); i >= 0 {
		other := *w
		other.database.DSN = w.database.With(slices.Concat(options[:i], options[i+1:])...)
		wrap := func(c driver.Conn) driver.Conn { return tracedConn{c.(contextConn)} }
		return other.watching(wrap)
	}
	pool := w.database.Open(w.T, options...)
	return &world{w.T, w.database, pool, events.NewStore(pool)}
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) equal(what string, got, want any) {
	w.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func (w *world) fails(err error, text string) {
	w.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		w.Fatalf("got the error %v, want one with %q", err, text)
	}
}

// awaitSettled waits until the outbox is empty.
func (w *world) awaitSettled() {
	w.Helper()
	eventually.Equal(w, "pending events", func() int { return w.count("outbox") }, 0)
}

func (w *world) exec(statement string, args ...any) {
	w.Helper()
	_, err := w.pool.Exec(statement, args...)
	w.must(err)
}

func (w *world) count(from string) (n int) {
	w.Helper()
	w.must(w.pool.QueryRow("SELECT count(*) FROM " + from).Scan(&n))
	return n
}

func thing(key string, n int) events.Event {
	return events.ThingHappenedV1{Entity: key, N: int64(n)}
}

// begin returns an open transaction that has enqueued events.
func (w *world) begin(list ...events.Event) *sql.Tx {
	w.Helper()
	tx, err := w.pool.BeginTx(w.Context(), nil)
	w.must(err)
	_, err = w.store.Enqueue(w.Context(), tx, list...)
	w.must(err)
	return tx
}

func (w *world) enqueue(list ...events.Event) {
	w.Helper()
	w.must(w.begin(list...).Commit())
}

// relay runs a relay until the test ends.
func (w *world) relay(store storage.Store, p *outboxtest.RecordingPublisher) {
	w.Helper()
	relay, err := outbox.NewRelay(store, p, outbox.Config{
		Lease: 2 * patience, PollInterval: 20 * time.Millisecond,
		Logger: slog.New(slog.DiscardHandler),
	})
	w.must(err)
	servicetest.Go(w, relay.Run)
}

// published waits for n messages, and returns the field n of each key's events.
func (w *world) published(p *outboxtest.RecordingPublisher, n int) map[string][]int {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), patience)
	defer cancel()
	messages, err := p.Wait(ctx, n)
	if err != nil {
		w.Fatalf("%d of %d events were published", len(messages), n)
	}
	byKey := map[string][]int{}
	for _, m := range messages {
		var e struct{ N int }
		w.must(json.Unmarshal(m.Payload, &e))
		byKey[m.Key] = append(byKey[m.Key], e.N)
	}
	return byKey
}
