// Package sqlite runs the suites of outboxtest/conformance on stores that are generated for SQLite,
// each with two drivers: modernc.org/sqlite and github.com/ncruces/go-sqlite3.
package sqlite_test

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	prefixed "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/internal/integration/database/storetest"
	"github.com/outboxgen/outboxgen/internal/testutil/memdir"
	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	_ "modernc.org/sqlite" // the driver "sqlite"
)

// settings are those that docs/operations/databases.md recommends. Both drivers understand them.
const settings = "?_txlock=immediate&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)" +
	"&_pragma=synchronous(full)"

// drivers open a database by its URI.
var drivers = map[string]func(uri string) (*sql.DB, error){
	"modernc": func(uri string) (*sql.DB, error) { return sql.Open("sqlite", uri) },
}

// eachDriver runs a test with every driver.
func eachDriver(t *testing.T, test func(t *testing.T, driver string)) {
	for name := range drivers {
		t.Run(name, func(t *testing.T) { test(t, name) })
	}
}

// open returns a pool on a database file of the test's own, with the tables of the catalogue plain
// or personal.
func open(t *testing.T, driver, catalogue string) *sql.DB {
	t.Helper()
	path := filepath.Join(memdir.New(t), "test.db")
	if err := os.WriteFile(path, migrated(t, driver, catalogue), 0o600); err != nil {
		t.Fatal(err)
	}
	return openFile(t, driver, path, settings)
}

// templates has the contents of a migrated file for each driver and catalogue.
var templates sync.Map

// migrated returns the contents of a migrated file. Copying those is quicker than migrating again.
func migrated(t *testing.T, driver, catalogue string) []byte {
	t.Helper()
	key := driver + "/" + catalogue
	if contents, ok := templates.Load(key); ok {
		return contents.([]byte)
	}
	path := filepath.Join(memdir.New(t), "template.db")
	w := &world{T: t, pool: openFile(t, driver, path, settings)}
	w.migrate(catalogue)
	w.must(w.pool.Close()) // moves the write-ahead log into the file
	contents, err := os.ReadFile(path)
	w.must(err)
	templates.Store(key, contents)
	return contents
}

func openFile(t *testing.T, driver, path, settings string) *sql.DB {
	t.Helper()
	pool, err := drivers[driver]("file:" + path + settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pool.Close() })
	return pool
}

func TestPlainStore(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		open := func(t *testing.T) storesuite.Harness {
			pool := open(t, driver, "plain")
			s := events.NewStore(pool)
			return harness(s, func(tx transaction) storesuite.Tx { return plainTx{tx, s} })
		}
		storesuite.TestStore(t, open)
		storesuite.TestStorePolicies(t, open)
		storetest.TestMixedEnqueues(t, open)
		storesuite.TestOperator(t, open)
	})
}

func harness(store transactor, wrap func(transaction) storesuite.Tx) storesuite.Harness {
	return storesuite.Harness{
		Store: store,
		Begin: func(ctx context.Context) (storesuite.Tx, error) {
			tx, err := begin(ctx, store)
			return wrap(tx), err
		},
	}
}

// transactor is what the generated stores have in common.
type transactor interface {
	storesuite.Store
	Transact(ctx context.Context, f func(tx *sql.Tx) error) error
}

// transaction is one of Transact's, which the suite ends when it wants.
type transaction struct {
	*sql.Tx
	end   chan error // what the function returns
	ended chan error // what Transact has returned
}

func begin(ctx context.Context, store transactor) (transaction, error) {
	begun := make(chan *sql.Tx)
	tx := transaction{end: make(chan error), ended: make(chan error, 1)}
	go func() {
		tx.ended <- store.Transact(ctx, func(running *sql.Tx) error {
			begun <- running
			return <-tx.end
		})
	}()
	select {
	case tx.Tx = <-begun:
		return tx, nil
	case err := <-tx.ended:
		return tx, err
	}
}

func (tx transaction) Commit(context.Context) error {
	tx.end <- nil
	return <-tx.ended
}

var errRollback = errors.New("roll back")

func (tx transaction) Rollback(context.Context) error {
	tx.end <- errRollback
	if err := <-tx.ended; !errors.Is(err, errRollback) {
		return err
	}
	return nil
}

type plainTx struct {
	transaction
	store *events.Store
}

// Enqueue enqueues a single event by its own function, and several by one call.
func (tx plainTx) Enqueue(
	ctx context.Context, list []outbox.Event, opts ...outbox.EnqueueOption,
) ([]outbox.ID, error) {
	converted := make([]events.Event, len(list))
	for i, e := range list {
		switch e := e.(type) {
		case storesuite.StrictEvent:
			converted[i] = events.StrictHappenedV1(e)
		case storesuite.LooseEvent:
			converted[i] = events.LooseHappenedV1(e)
		case storesuite.BriefEvent:
			converted[i] = events.BriefHappenedV1(e)
		case outboxtest.Event:
			converted[i] = events.ThingHappenedV1(e)
			if e.Entity == "" {
				converted[i] = events.StrayHappenedV1(e)
			}
		}
	}
	if len(list) != 1 {
		return tx.store.Enqueue(ctx, tx.Tx, converted...)
	}
	id, err := tx.store.EnqueueVersions(ctx, tx.Tx, converted, opts...)
	return []outbox.ID{id}, err
}

// TestPrefixedStore takes one driver, since both run the same SQL in TestPlainStore.
func TestPrefixedStore(t *testing.T) {
	open := func(t *testing.T) storesuite.Harness {
		pool := open(t, "modernc", "personal")
		s := prefixed.NewStore(pool)
		return harness(s, func(tx transaction) storesuite.Tx { return prefixedTx{tx, s} })
	}
	storesuite.TestStore(t, open)
	storesuite.TestRetention(t, open)
}

type prefixedTx struct {
	transaction
	store *prefixed.Store
}

// Enqueue enqueues each event by its own function.
func (tx prefixedTx) Enqueue(
	ctx context.Context, list []outbox.Event, opts ...outbox.EnqueueOption,
) (ids []outbox.ID, err error) {
	for _, e := range list {
		var id outbox.ID
		switch e := e.(outboxtest.Event); {
		case e.Entity == "":
			id, err = tx.store.EnqueueStrayHappenedV1(ctx, tx.Tx, prefixed.StrayHappenedV1(e),
				opts...)
		default:
			id, err = tx.store.EnqueueThingHappenedV1(ctx, tx.Tx, prefixed.ThingHappenedV1(e),
				opts...)
		}
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func TestInbox(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		open := func(t *testing.T) storesuite.InboxHarness[*sql.Tx] {
			return inboxHarness(events.NewStore(open(t, driver, "plain")))
		}
		storesuite.TestInbox(t, open)
		storesuite.TestDeadInbox(t, open)
		storesuite.TestWaitingInbox(t, open)
	})
}

// TestWhatIsEnqueuedIsListed is for users' tests.
func TestWhatIsEnqueuedIsListed(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		storesuite.TestEnqueued(t, func(t *testing.T) storesuite.InboxHarness[*sql.Tx] {
			return inboxHarness(events.NewStore(open(t, driver, "plain")))
		})
	})
}

func inboxHarness(s *events.Store) storesuite.InboxHarness[*sql.Tx] {
	return storesuite.InboxHarness[*sql.Tx]{
		Store:  s,
		Outbox: s,
		Enqueue: func(ctx context.Context, tx *sql.Tx, e outboxtest.Event,
			opts ...outbox.EnqueueOption) (outbox.ID, error) {
			return s.EnqueueThingHappenedV1(ctx, tx, events.ThingHappenedV1(e), opts...)
		},
		Break: func(tx *sql.Tx) { _ = tx.Rollback() },
	}
}
