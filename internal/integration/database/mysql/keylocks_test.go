package mysql_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestAnEnqueueWaitsOnlyForOpenEnqueuesOfItsKey(t *testing.T) {
	t.Parallel()
	w := newWorld(t).with("innodb_lock_wait_timeout=1")
	open := w.begin(thing("a", 1))
	defer func() { _ = open.Rollback() }()

	tx := w.begin(thing("b", 1))
	defer func() { _ = tx.Rollback() }()
	_, err := w.store.EnqueueVersions(t.Context(), tx, things("a", 1), outbox.After(time.Hour))
	w.must(err)
	_, err = w.store.Enqueue(t.Context(), tx, events.LooseHappenedV1{Entity: "a"})
	w.must(err)

	_, err = w.store.Enqueue(t.Context(), tx, thing("a", 2))
	w.fails(err, "Error 1205")
}

func TestUpkeepPrunesTheLocksOfKeysEvenlyAndWithoutWaiting(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec("INSERT INTO outbox_key (hash) " +
		"WITH RECURSIVE d (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM d WHERE n < 350) " +
		"SELECT UNHEX(LEFT(SHA2(CONCAT(a.n, ' ', b.n), 256), 32)) AS h FROM d a, d b ORDER BY h")
	var list []events.Event
	for n := range 1200 { // more than one statement locks
		list = append(list, thing(fmt.Sprint(n), n))
	}
	w.enqueue(list...)
	w.equal("locks", w.count("outbox_key"), 350*350+len(list))

	open := w.begin(list...)
	_, err := parts.Of(w.store).Maintain(t.Context(), eventstore.MaintainParams{})
	w.must(err)
	w.must(open.Commit())
	for _, half := range []string{"hash < X'80'", "hash >= X'80'"} {
		if n := w.count("outbox_key WHERE " + half); n < 47_000 || n > 53_000 {
			t.Errorf("got %d locks with %s, want about 50,000", n, half)
		}
	}
}
