//go:build servers

package consumers_test

import (
	"context"
	"database/sql"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func TestInterruptedCommandFinishesItsBatchAndFreesItsKeys(t *testing.T) {
	t.Parallel()
	s, store := racingSuite(t)
	all := ofKey("k", 1, 2)
	s.offer(all...)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var output strings.Builder
	operate.Run(ctx, servicetest.OnStore(overtaken{
		Store: storetest.Of(store), beforeDiscard: interrupt,
	}),
		operate.Process{
			Args:   strings.Fields("inbox discard --write --reason test " + all[0].ID.String()),
			Stdout: &output, Stderr: io.Discard, User: "test",
		})
	equal(t, "result", output.String(), "1 waiting message was discarded.\n")
	equal(t, "a key is reserved", strings.Contains(s.status(), reservedKey), false)
	s.runUntil(consumer(store, inbox.Config{}, s.book), "[2]", 0)
}

// lineWriter passes on each line that a command prints.
type lineWriter chan string

func (w lineWriter) Write(p []byte) (int, error) {
	w <- string(p)
	return len(p), nil
}

func TestInterruptedCommandExplainsWhyItHasNotEnded(t *testing.T) {
	t.Parallel()
	s, store := racingSuite(t)
	all := ofKey("k", 1)
	s.offer(all...)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	stderr, got := make(lineWriter, 100), ""
	awaitLine := sync.OnceFunc(func() {
		interrupt()
		select {
		case got = <-stderr:
		case <-time.After(time.Minute):
		}
	})
	operate.Run(ctx, servicetest.OnStore(overtaken{
		Store: storetest.Of(store), beforeDiscard: awaitLine,
	}),
		operate.Process{
			Args:   strings.Fields("inbox discard --write --reason test " + all[0].ID.String()),
			Stdout: io.Discard, Stderr: stderr, User: "test",
		})
	equal(t, "line", got, "Finishing the current batch, so that its keys continue.\n")
}

// The first command is killed after it has parked a message whose retry is running.
func TestDiscardAfterAKilledCommandCountsNoAppliedMessage(t *testing.T) {
	t.Parallel()
	s, store := racingSuite(t)
	all := ofKey("k", 1, 2, 3, 4)
	s.offer(all[0])
	s.command("park --all")
	s.offer(all[1:3]...)
	waiting := s.dead(inboxstore.Filter{State: inboxstore.StateWaiting})
	i := consumer(store, inbox.Config{}, s.book)
	must(t, i.Commands().ReserveKeys(t.Context(), waiting, true))
	_, err := parts.Of(store).Inbox.ParkWaitingMessages(t.Context(),
		consumerstore.WaitingMessagesParams{Numbers: []int64{waiting[0].Number, waiting[1].Number}})
	must(t, err)
	_, err = s.db.ExecContext(t.Context(),
		"INSERT INTO inbox (consumer, event_id) VALUES ('books', $1)", all[1].ID)
	must(t, err)

	equal(t, "result", s.command("discard --all"), "2 messages were discarded.\n")
	s.offer(all[3])
	equal(t, "a key is reserved", strings.Contains(s.status(), reservedKey), false)
}

const reservedKey = "has a key that inbox park or discard is changing"

func (s *suite[Tx]) status() string {
	var output strings.Builder
	operate.Run(s.Context(), servicetest.OnStore(s.store.(service.Store)),
		operate.Process{Args: []string{"status"}, Stdout: &output, Stderr: &output})
	return output.String()
}

func TestStatusNamesTheReservationOfAKilledCommand(t *testing.T) {
	t.Parallel()
	s, store := racingSuite(t)
	s.offer(ofKey("replayed", 1)...)
	s.command("park --all")
	s.command("replay --all")
	s.offer(ofKey("waiting", 2)...)
	all := s.dead(inboxstore.Filter{State: inboxstore.StateAny})
	must(t, consumer(store, parking, s.book).Commands().ReserveKeys(t.Context(), all, true))
	for _, want := range []string{"the oldest " + reservedKey, "the next " + reservedKey} {
		if got := s.status(); !strings.Contains(got, want) {
			t.Errorf("status lacks %q:\n%s", want, got)
		}
	}
	execute(t, s.db, "UPDATE inbox_attempt SET failed_at = failed_at - "+s.month)
	equal(t, "a key is reserved", strings.Contains(s.status(), reservedKey), false)
}

// parkSpy records how many messages each transaction parks.
type parkSpy struct {
	*storetest.Store
	parked []int
}

func (s *parkSpy) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s *parkSpy) ParkWaitingMessages(
	ctx context.Context, p consumerstore.WaitingMessagesParams,
) (consumerstore.WaitingMessagesResult, error) {
	r, err := s.Store.ParkWaitingMessages(ctx, p)
	s.parked = append(s.parked, r.Changed)
	return r, err
}

// The key has more messages than a statement can have parameters.
func TestMySQLParksALargeKeyInOneTransaction(t *testing.T) {
	t.Parallel()
	db := mysqlenv.Migrated(t, fixtures.Schema("mysql/plain")).Open(t)
	store := &parkSpy{Store: storetest.Of(events.NewStore(db))}
	s := &suite[*sql.Tx]{T: t, store: storetest.Typed[*sql.Tx](store), db: db}
	s.offer(ofKey("k", 1)...)
	const columns = "consumer, type, version, source, topic, `key`, payload, content_type, " +
		"headers, created_at, attempts, last_error, blocking, replaying"
	// The ids ascend, as real ones do. Random ids would make the server read a page for each row.
	for range 16 {
		execute(t, db, "INSERT INTO inbox_dead (event_id, "+columns+") "+
			"SELECT UNHEX(LPAD(HEX(UUID_SHORT()), 32, '0')), "+columns+" FROM inbox_dead")
	}
	equal(t, "result", s.command("park --key k"), "65536 messages were parked.\n")
	equal(t, "transactions", store.parked, "[65536]")
}

// A discard skips replays in two statements. If a replay could be withdrawn between them, the
// second statement would delete a message that the first has not recorded as handled.
func TestMySQLLocksTheReplaysThatADiscardSkips(t *testing.T) {
	t.Parallel()
	db := mysqlenv.Migrated(t, fixtures.Schema("mysql/plain")).Open(t)
	s := &suite[*sql.Tx]{T: t, store: events.NewStore(db), db: db}
	s.offer(ofKey("k", 1)...)
	s.command("park --all")
	s.command("replay --all")
	replay := s.dead(inboxstore.Filter{State: inboxstore.StateAny})[0]

	tx, err := db.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	must(t, err)
	defer tx.Rollback()
	statements := queries.NewStatements(tables.Names{}, tables.Inbox, queries.Own{})
	must(t, queries.New(tx, statements).CountDeadAsHandled(t.Context(),
		query.CountDeadAsHandledParams{Numbers: []int64{replay.Number}, SkipReplays: true}))
	var number int64
	err = db.QueryRowContext(t.Context(),
		"SELECT number FROM inbox_dead FOR UPDATE SKIP LOCKED").Scan(&number)
	equal(t, "reading an unlocked row", err, sql.ErrNoRows)
}
