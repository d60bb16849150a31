package mysql_test

import (
	"context"
	"database/sql"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-sql-driver/mysql"

	payments "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/integration/database/mysql/watchedpool"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// seen is a way to run a transaction whose commit the store sees.
type seen func(w *world, f func(*sql.Tx)) error

func inTransact(w *world, f func(*sql.Tx)) error {
	return w.store.Transact(w.Context(), func(tx *sql.Tx) error { f(tx); return nil })
}

func inBeginTx(w *world, f func(*sql.Tx)) error {
	tx, err := w.pool.BeginTx(w.Context(), nil)
	w.must(err)
	defer func() { _ = tx.Rollback() }()
	f(tx)
	return tx.Commit()
}

// throughWatch returns the same database through a watched pool.
func (w *world) throughWatch(options ...string) *world {
	pool := watchedpool.Open(w.T, w.database.With(options...))
	return &world{T: w.T, database: w.database, pool: pool, store: events.NewStore(pool)}
}

func (w *world) enqueueIn(tx *sql.Tx, list ...events.Event) {
	w.Helper()
	_, err := w.store.Enqueue(w.Context(), tx, list...)
	w.must(err)
}

func (w *world) execIn(tx *sql.Tx, statement string) {
	w.Helper()
	_, err := tx.ExecContext(w.Context(), statement)
	w.must(err)
}

// wantOrder compares the events of the outbox, each as its key and its field n.
func (w *world) wantOrder(want string) {
	w.Helper()
	var got string
	w.must(w.pool.QueryRowContext(w.Context(), "SELECT GROUP_CONCAT(`key`, "+
		"JSON_EXTRACT(CONVERT(payload USING utf8mb4), '$.n') ORDER BY seq SEPARATOR ' ') "+
		"FROM outbox").Scan(&got))
	w.equal("the outbox", got, want)
}

// forEachSeenWay runs a test with a writer whose commit the store sees, and with one that it cannot
// see.
func forEachSeenWay(t *testing.T, test func(w, unseen *world, transact seen)) {
	t.Parallel()
	for name, way := range map[string]struct {
		isWatched bool
		transact  seen
	}{
		"Transact":         {false, inTransact},
		"watched Transact": {true, inTransact},
		"watched BeginTx":  {true, inBeginTx},
	} {
		t.Run(name, func(t *testing.T) {
			unseen := newWorld(t).with("innodb_lock_wait_timeout=1")
			w := unseen
			if way.isWatched {
				w = w.throughWatch("innodb_lock_wait_timeout=1")
			}
			test(w, unseen, way.transact)
		})
	}
}

func TestOvertakenEventsGetNewPlacesAtTheCommit(t *testing.T) {
	forEachSeenWay(t, func(w, unseen *world, transact seen) {
		w.must(transact(w, func(tx *sql.Tx) {
			w.enqueueIn(tx, thing("a", 2), thing("b", 1))
			w.must(transact(w, func(rival *sql.Tx) { w.enqueueIn(rival, thing("a", 1)) }))
			w.execIn(tx, "SAVEPOINT undone")
			w.enqueueIn(tx, thing("a", 99))
			w.execIn(tx, "ROLLBACK TO SAVEPOINT undone")
			w.enqueueIn(tx, thing("a", 3))
		}))
		w.wantOrder("a1 a2 b1 a3")

		w.must(transact(w, func(tx *sql.Tx) {
			w.enqueueIn(tx, thing("b", 3))
			w.must(unseen.begin(thing("b", 2)).Commit())
		}))
		w.wantOrder("a1 a2 b1 a3 b2 b3")

		// The first of these is renumbered, and must record its new place for the second.
		w.must(transact(w, func(last *sql.Tx) {
			w.must(transact(w, func(tx *sql.Tx) {
				w.enqueueIn(tx, thing("c", 2))
				w.must(transact(w, func(first *sql.Tx) { w.enqueueIn(first, thing("c", 1)) }))
				w.enqueueIn(last, thing("c", 3))
			}))
		}))
		w.wantOrder("a1 a2 b1 a3 b2 b3 c1 c2 c3")
	})
}

func TestEventsThatWereNotOvertakenKeepTheirPlaces(t *testing.T) {
	forEachSeenWay(t, func(w, _ *world, transact seen) {
		w.must(transact(w, func(tx *sql.Tx) { w.enqueueIn(tx, thing("a", 1)) }))
		w.must(transact(w, func(tx *sql.Tx) {
			w.enqueueIn(tx, thing("a", 2))
			w.must(transact(w, func(other *sql.Tx) { w.enqueueIn(other, thing("b", 1)) }))
			w.enqueueIn(tx, thing("a", 3))
		}))
		w.wantOrder("a1 a2 b1 a3")
	})
}

func TestALargeOvertakenTransactionIsPublishedInOrder(t *testing.T) {
	forEachSeenWay(t, func(w, _ *world, transact seen) {
		var list []events.Event
		want := []int{0}
		for n := 1; n <= 1200; n++ { // more than one statement moves
			list, want = append(list, thing("a", n)), append(want, n)
		}
		w.must(transact(w, func(tx *sql.Tx) {
			w.enqueueIn(tx, list...)
			w.must(transact(w, func(rival *sql.Tx) { w.enqueueIn(rival, thing("a", 0)) }))
		}))

		p := new(outboxtest.RecordingPublisher)
		w.relay(w.store, p)
		w.equal("order", fmt.Sprint(w.published(p, len(want))["a"]), fmt.Sprint(want))
	})
}

// order has another topic than a thing.
var order = events.OrderPlacedV1{
	OrderID: [16]byte{1}, CustomerID: [16]byte{2}, Total: events.Money{Currency: "EUR"},
	PlacedAt: time.Unix(1, 0),
}

func TestAKeyFollowsItsCommitsAcrossTopics(t *testing.T) {
	forEachSeenWay(t, func(w, _ *world, transact seen) {
		w.must(transact(w, func(tx *sql.Tx) {
			w.enqueueIn(tx, thing(order.EventKey(), 1))
			w.must(transact(w, func(rival *sql.Tx) { w.enqueueIn(rival, order) }))
		}))
		const last = "(SELECT topic FROM outbox ORDER BY seq DESC LIMIT 1) AS last"
		w.equal("the last event is the thing", w.count(last+" WHERE topic = 'things'"), 1)
	})
}

func TestAnUnseenWriterLocksOnlyItsOwnTopic(t *testing.T) {
	forEachSeenWay(t, func(w, unseen *world, transact seen) {
		open := unseen.begin(order)
		defer func() { _ = open.Rollback() }()

		w.must(unseen.begin(thing(order.EventKey(), 1)).Commit())
		w.must(transact(w, func(tx *sql.Tx) { w.enqueueIn(tx, thing(order.EventKey(), 2)) }))
		w.fails(transact(w, func(tx *sql.Tx) { w.enqueueIn(tx, order) }), "Error 1205")
		w.equal("events", w.count("outbox"), 2)
	})
}

// scoped is an event whose key belongs to its tenant.
type scoped struct{ events.ThingHappenedV1 }

func (s scoped) EventType() outbox.EventType {
	t := s.ThingHappenedV1.EventType()
	t.Scope = outbox.Scope{Header: "tenant"}
	return t
}

func TestAnUnseenWriterLocksOnlyItsOwnTenant(t *testing.T) {
	forEachSeenWay(t, func(w, unseen *world, transact seen) {
		enqueueFor := func(w *world, tenant string) func(*sql.Tx) {
			return func(tx *sql.Tx) {
				list := []events.Event{scoped{events.ThingHappenedV1{Entity: "a"}}}
				_, err := w.store.EnqueueVersions(w.Context(), tx, list,
					outbox.WithHeader("tenant", tenant))
				w.must(err)
			}
		}
		open, err := unseen.pool.BeginTx(w.Context(), nil)
		w.must(err)
		defer func() { _ = open.Rollback() }()
		enqueueFor(unseen, "north")(open)

		w.must(inBeginTx(unseen, enqueueFor(unseen, "south")))
		w.must(transact(w, enqueueFor(w, "south")))
		w.fails(transact(w, enqueueFor(w, "north")), "Error 1205")
		w.equal("events", w.count("outbox"), 2)
	})
}

// Without the report, the relay could pass the new seqs before the rows have moved there.
func TestASlowRenumberingIsReported(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec("CREATE TRIGGER stall BEFORE UPDATE ON outbox FOR EACH ROW DO SLEEP(0.3)")
	w.must(inTransact(w, func(tx *sql.Tx) {
		w.enqueueIn(tx, thing("a", 2), thing("a", 3))
		w.enqueue(thing("a", 1))
	}))

	w.wantOrder("a1 a2 a3")
	w.equal("reports of the moved rows", w.count("outbox_slow WHERE "+
		"first_seq = (SELECT seq FROM outbox ORDER BY seq LIMIT 1 OFFSET 1) AND "+
		"last_seq = (SELECT MAX(seq) FROM outbox)"), 1)
}

func TestAnOldTransactionGetsNewPlacesAfterItsLocksWerePruned(t *testing.T) {
	t.Parallel()
	database := newWorld(t).database
	synctest.Test(t, func(t *testing.T) {
		w := (&world{T: t, database: database}).with()
		w.must(inTransact(w, func(tx *sql.Tx) {
			w.enqueueIn(tx, thing("a", 2))
			w.enqueue(thing("a", 1))
			time.Sleep(5 * time.Minute) // of the fake clock; upkeep may then prune the locks
			w.exec("DELETE FROM outbox_key")
		}))
		w.wantOrder("a1 a2")
	})
}

func TestAStatementThatCommitsPlacesTheEventsOnAWatchedPool(t *testing.T) {
	t.Parallel()
	statements := []string{"COMMIT", "/* c */ truncate table effects", "DROP TABLE effects"}
	for _, statement := range statements {
		w := newWorld(t).throughWatch()
		w.exec("CREATE TABLE effects (n int)")
		tx := w.begin(thing("a", 2))
		w.execIn(tx, "CREATE TEMPORARY TABLE scratch (n int)") // takes no lock
		w.enqueue(thing("a", 1))
		w.execIn(tx, statement)
		w.wantOrder("a1 a2")
		w.must(tx.Rollback())
	}
}

func TestARoleThatMayOnlyInsertLocksAtItsEnqueue(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin, err := sql.Open("mysql", w.database.AdminDSN)
	w.must(err)
	defer func() { _ = admin.Close() }()
	role := "i" + w.database.Name
	defer func() { _, _ = admin.ExecContext(context.Background(), "DROP USER "+role) }()
	for _, statement := range []string{
		"CREATE USER %[1]s IDENTIFIED BY 'test'", "GRANT INSERT ON %[2]s.outbox TO %[1]s",
		"GRANT SELECT, INSERT, UPDATE ON %[2]s.outbox_key TO %[1]s",
	} {
		_, err := admin.ExecContext(t.Context(), fmt.Sprintf(statement, role, w.database.Name))
		w.must(err)
	}

	config, err := mysql.ParseDSN(w.database.With("innodb_lock_wait_timeout=1"))
	w.must(err)
	config.User, config.Passwd = role, "test"
	pool := watchedpool.Open(t, config.FormatDSN())
	limited := &world{T: t, pool: pool, store: events.NewStore(pool)}
	w.must(inTransact(limited, func(tx *sql.Tx) {
		limited.enqueueIn(tx, thing("a", 1))
		w.fails(inBeginTx(limited, func(rival *sql.Tx) {
			_, err := limited.store.Enqueue(t.Context(), rival, thing("a", 2))
			w.fails(err, "Error 1205")
			w.must(rival.Rollback())
		}), "already been committed or rolled back")
	}))
	w.wantOrder("a1")
}

func TestUpkeepKeepsTheLocksThatWereUsedRecently(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec("INSERT INTO outbox_key (hash, used_at) " +
		"WITH RECURSIVE d (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM d WHERE n < 350) " +
		"SELECT UNHEX(LEFT(SHA2(CONCAT(a.n, ' ', b.n), 256), 32)) AS h, 0 FROM d a, d b ORDER BY h")
	var list []events.Event
	for n := range 200 {
		list = append(list, thing(fmt.Sprint(n), n))
	}
	w.must(inTransact(w, func(tx *sql.Tx) { w.enqueueIn(tx, list...) }))

	_, err := parts.Of(w.store).Maintain(t.Context(), eventstore.MaintainParams{})
	w.must(err)
	w.equal("recent locks", w.count("outbox_key WHERE place > 0"), 2*len(list))
	w.equal("some are pruned", w.count("outbox_key") < 110_000, true)
}

// orderer is a handler that enqueues through its transaction, which has a store without a pool.
type orderer func(context.Context, payments.CapturerTx) error

func (o orderer) HandleChargeCreatedV1(
	ctx context.Context, tx payments.CapturerTx, _ payments.ChargeCreatedV1,
) error {
	return o(ctx, tx)
}

func TestAHandlersOwnEnqueueIsPlacedAtItsCommit(t *testing.T) {
	t.Parallel()
	w := worldIn(t, mysqlenv.New(t), "payments")
	store := payments.NewStore(w.pool)
	capture := func(charge byte) payments.PaymentCaptureV1 {
		return payments.PaymentCaptureV1{ChargeID: [16]byte{charge}, AccountID: [16]byte{9}}
	}

	var last jobs.Ref
	consumer := payments.NewCapturer(store, orderer(
		func(ctx context.Context, tx payments.CapturerTx) (err error) {
			last, err = tx.EnqueuePaymentCaptureV1(ctx, capture(2))
			w.must(store.Transact(t.Context(), func(rival *sql.Tx) error {
				_, err := store.EnqueuePaymentCaptureV1(t.Context(), rival, capture(1))
				return err
			}))
			return err
		}))
	_, err := consumer.Handle(t.Context(),
		outboxtest.Message(t, payments.ChargeCreatedV1{ChargeID: [16]byte{2}}))
	w.must(err)

	w.equal("jobs", w.count("job"), 2)
	isLast := fmt.Sprintf("id = X'%x' AND seq = (SELECT MAX(seq) FROM job)", last.ID[:])
	w.equal("the handler's job is last", w.count("job WHERE "+isLast), 1)
}

func TestEventsThatAProcedureHasCommittedKeepTheirPlaces(t *testing.T) {
	t.Parallel()
	w := newWorld(t).throughWatch()
	w.exec("CREATE PROCEDURE commits() COMMIT")
	tx := w.begin(thing("a", 1))
	w.execIn(tx, "CALL commits()")
	w.enqueue(thing("a", 2))
	w.must(tx.Commit())
	w.wantOrder("a1 a2")
}

func TestATransactionThatCouldNotLockItsKeysDoesNotCommit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	open := w.begin(thing("a", 1))
	tx := w.throughWatch("innodb_lock_wait_timeout=1").begin(thing("a", 2))
	_, err := tx.ExecContext(t.Context(), "COMMIT")
	w.fails(err, "Error 1205")
	w.must(open.Commit())
	w.fails(tx.Commit(), "Error 1205")
	w.wantOrder("a1")
}
