//go:build unix

package sqlite_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// The environment variables by which the test's own binary runs as a producer.
const (
	envDriver = "SQLITE_DRIVER"
	envFile   = "SQLITE_FILE"
)

const (
	producers = 3   // processes
	enqueuers = 4   // goroutines in each
	eachTimes = 100 // transactions of each goroutine
)

func readAndEnqueue(ctx context.Context, store *events.Store, e events.Event) error {
	return store.Transact(ctx, func(tx *sql.Tx) error {
		var pending int
		err := tx.QueryRowContext(ctx, `SELECT count(*) FROM outbox`).Scan(&pending)
		if err != nil {
			return err
		}
		_, err = store.Enqueue(ctx, tx, e)
		return err
	})
}

// inOrder fails the test unless messages are n events, each published once, and behind its key's
// previous ones.
func (w *world) inOrder(messages []outbox.Message, n int) {
	w.Helper()
	w.equal("messages", len(messages), n)
	next := map[string]int64{}
	for i := range messages {
		m := &messages[i]
		if number(m) < next[m.Key] {
			w.Fatalf("event %d of %s was published behind %d", number(m), m.Key, next[m.Key]-1)
		}
		next[m.Key] = number(m) + 1
	}
}

// TestATransactionThatReadTooEarlySaysWhatToDo begins a deferred transaction, which reads, and
// writes only after another one has committed. SQLite then refuses each of its writes, and accepts
// its COMMIT.
func TestATransactionThatReadTooEarlySaysWhatToDo(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		w.exec(`CREATE TABLE orders (number INTEGER)`)
		deferred := w.again(strings.Replace(settings, "immediate", "deferred", 1))
		tx, err := deferred.pool.BeginTx(t.Context(), nil)
		w.must(err)
		var count int
		w.must(tx.QueryRowContext(t.Context(), `SELECT count(*) FROM orders`).Scan(&count))
		w.enqueue(thing("other", 1))
		_, err = deferred.store.Enqueue(t.Context(), tx, thing("late", 1))
		if err == nil || !strings.Contains(err.Error(), "_txlock=immediate") {
			t.Errorf("got error %v, want one that names _txlock=immediate", err)
		}
		if _, err := tx.ExecContext(t.Context(), `INSERT INTO orders VALUES (1)`); err == nil {
			t.Error("the order was accepted without its event")
		}
		_ = tx.Commit()
		w.equal("events", w.pending(), 1)
		w.equal("orders", query[int](w, `SELECT count(*) FROM orders`), 0)
	})
}

// TestATransactionThatSQLiteRolledBackEnqueuesNothing ignores the error of the statement for which
// SQLite has done so, as it also does when the disk is full.
func TestATransactionThatSQLiteRolledBackEnqueuesNothing(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		w.exec(`CREATE TABLE orders (number INTEGER PRIMARY KEY)`)
		w.exec(`INSERT INTO orders VALUES (1)`)
		err := w.store.Transact(t.Context(), func(tx *sql.Tx) error {
			_, _ = tx.ExecContext(t.Context(), `INSERT OR ROLLBACK INTO orders VALUES (1)`)
			_, err := w.store.Enqueue(t.Context(), tx, thing("key", 1))
			return err
		})
		if err == nil || !strings.Contains(err.Error(), "SQLite has rolled the transaction back") {
			t.Errorf("got error %v, want one that says what happened", err)
		}
		w.equal("events", w.pending(), 0)
		w.enqueue(thing("key", 2)) // the connection was given back without a transaction
	})
}

// TestARelayWarnsOfDeferredTransactions also holds that it warns of nothing else.
func TestARelayWarnsOfDeferredTransactions(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		for lock, warns := range map[string]bool{"deferred": true, "immediate": false} {
			w := newWorld(t, driver).again(strings.Replace(settings, "immediate", lock, 1))
			config, log := logging()
			relay := w.run(w.store, &outboxtest.RecordingPublisher{}, config)
			eventually.Equal(w, "the relay has joined",
				func() int { return relay.Stats().Shards }, 16)
			eventually.Equal(t, "warns if "+lock,
				func() bool { return log.has("_txlock=immediate") }, warns)
			w.equal("warns at all if "+lock, log.has("level=WARN"), warns)
		}
	})
}

func TestARelayWarnsOfJournalsInWhichReadersBlockWriters(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		for mode, warns := range map[string]bool{
			"delete": true, "truncate": true, "persist": true, "wal": false,
		} {
			path := filepath.Join(t.TempDir(), "test.db")
			w := &world{T: t}
			w.must(os.WriteFile(path, migrated(t, driver, "plain"), 0o600))
			w.pool = openFile(t, driver, path, strings.Replace(settings, "(wal)", "("+mode+")", 1))
			w.must(w.pool.Ping()) // only a lone connection can change the mode

			config, log := logging()
			relay := w.run(events.NewStore(w.pool), &outboxtest.RecordingPublisher{}, config)
			eventually.Equal(w, "the relay has joined",
				func() int { return relay.Stats().Shards }, 16)
			eventually.Equal(t, "warns of "+mode,
				func() bool { return log.has("journal_mode is " + mode) }, warns)
		}
	})
}

// TestPoolsOfAnySizeSuffice has a relay, producers and a consumer share a pool.
func TestPoolsOfAnySizeSuffice(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		for _, size := range []int{1, 2, 3} {
			w := newWorld(t, driver)
			w.pool.SetMaxOpenConns(size)
			w.shareOnePool()
		}
	})
}

// TestADatabaseInMemoryNeedsAPoolOfOne shows that it works then, and says so otherwise.
func TestADatabaseInMemoryNeedsAPoolOfOne(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := &world{T: t, pool: openFile(t, driver, ":memory:", "?_txlock=immediate")}
		w.store = events.NewStore(w.pool)
		err := w.tryEnqueue(thing("key", 1))
		if !errors.Is(err, outbox.ErrUnusable) ||
			!strings.Contains(err.Error(), "SetMaxOpenConns(1)") {
			t.Errorf("got error %v, want one that names SetMaxOpenConns(1)", err)
		}
		w.pool.SetMaxOpenConns(1)
		w.migrate("plain")
		w.shareOnePool()
	})
}

func TestASharedDatabaseInMemoryNeedsNoLimit(t *testing.T) {
	t.Parallel()
	for _, sharing := range []string{"vfs=memdb", "mode=memory&cache=shared"} {
		settings := "?_txlock=immediate&_pragma=busy_timeout(60000)&" + sharing
		w := &world{T: t, pool: openFile(t, "modernc", t.TempDir(), settings)}
		w.store = events.NewStore(w.pool)
		w.migrate("plain")
		if err := w.tryEnqueue(thing("key", 1)); err != nil {
			t.Errorf("%s: %v", sharing, err)
		}
	}
}

// shareOnePool publishes and handles events that several producers enqueue.
func (w *world) shareOnePool() {
	w.Helper()
	recording := &outboxtest.RecordingPublisher{}
	relay := w.run(w.store, recording, quick())
	inbox := events.NewWitness(w.store, handler(func(context.Context, events.WitnessTx) error {
		return nil
	}))
	const enqueuers, each = 4, 20
	var working sync.WaitGroup
	for i := range enqueuers {
		working.Go(func() {
			for n := range each {
				if err := w.tryEnqueue(thing(fmt.Sprint(i), n)); err != nil {
					w.Error(err)
				}
			}
		})
	}
	messages := w.published(recording, enqueuers*each)
	working.Wait()
	w.inOrder(messages, enqueuers*each)
	for i := range messages {
		if _, err := inbox.Handle(w.Context(), &messages[i]); err != nil {
			w.Error(err)
		}
	}
	relay.stop()
}

// TestTransactWaitsForItsTurn has two stores, as of two processes, write at the same time on
// connections that do not wait for locks, and whose transactions begin without one.
func TestTransactWaitsForItsTurn(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		w.exec(`CREATE TABLE orders (number INTEGER PRIMARY KEY)`)
		impatient := strings.NewReplacer("immediate", "deferred", "10000", "0").Replace(settings)
		var working sync.WaitGroup
		const stores, goroutines, each = 2, 4, 25
		for range stores {
			store := w.again(impatient).store
			for range goroutines {
				working.Go(func() {
					for range each {
						if err := store.Transact(t.Context(), numberOrder(t, store)); err != nil {
							t.Error(err)
						}
					}
				})
			}
		}
		working.Wait()
		const all = stores * goroutines * each
		w.equal("orders", query[int](w, `SELECT max(number) FROM orders`), all)
		w.equal("events", w.pending(), all)
	})
}

// numberOrder returns a transaction that reads the last order's number, and then writes the next
// order and its event.
func numberOrder(t *testing.T, store *events.Store) func(tx *sql.Tx) error {
	return func(tx *sql.Tx) error {
		var last int
		err := tx.QueryRowContext(t.Context(),
			`SELECT coalesce(max(number), 0) FROM orders`).Scan(&last)
		if err != nil {
			return err
		}
		_, err = tx.ExecContext(t.Context(), `INSERT INTO orders VALUES ($1)`, last+1)
		if err != nil {
			return err
		}
		_, err = store.Enqueue(t.Context(), tx, thing("order", last+1))
		return err
	}
}
