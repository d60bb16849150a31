//go:build servers

package console_test

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/uuid"
	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/feature/console/sample"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func (w *world) engine() string { return strings.Split(w.fixture, "/")[0] }

// execute runs statements on a connection of their own.
func (w *world) execute(statements ...string) {
	w.Helper()
	db, err := sql.Open(strings.Replace(w.engine(), "postgresql", "pgx", 1), w.address)
	w.must(err)
	defer func() { _ = db.Close() }()
	for _, statement := range statements {
		_, err := db.ExecContext(w.Context(), statement)
		w.must(err)
	}
}

// inAnHour is an expression of a time column that adds an hour to it.
func (w *world) inAnHour(column string) string {
	if w.engine() == "postgresql" {
		return column + " + interval '1 hour'"
	}
	return column + " + 3600000000"
}

// hoursAgo is an expression of a time column that subtracts some hours from it.
func (w *world) hoursAgo(column string, hours int) string {
	if w.engine() == "postgresql" {
		return fmt.Sprintf("%s - interval '%d hours'", column, hours)
	}
	return fmt.Sprintf("%s - %d * 3600000000", column, hours)
}

// table returns the name of a table, which has a prefix in some fixtures.
func (w *world) table(name string) string {
	return regexp.MustCompile(`TABLE[ A-Z]* .(\w*` + name + `). \(`).
		FindStringSubmatch(fixtures.Schema(w.fixture))[1]
}

func publishAll(context.Context, *outbox.Message) error { return nil }

func TestHistoryKeepsTheOrderOfAKeyWhoseTimesDisagree(t *testing.T) {
	eachEngine(t, "personal", func(w *world) {
		first := w.enqueue(sample.Placed, "-1")
		w.execute("UPDATE " + w.table("outbox") + " SET created_at = " + w.inAnHour("created_at"))
		want := []any{first, w.enqueue(sample.Placed, "-1")}
		w.want("pending", w.get("key?key="+secret+"-1").section("history").ids(), want)
		w.drain(publishAll)
		w.want("published", w.get("key?key="+secret+"-1").section("history").ids(), want)
	})
}

func TestHistoryOfALongKeyDropsItsOldestEvents(t *testing.T) {
	eachEngine(t, "personal", func(w *world) {
		var ids []string
		for range 203 {
			ids = append(ids, w.enqueue(sample.Placed, "-1").String())
		}
		command := "history " + secret + "-1"
		w.command(command).has(ids[0], ids[202], "the first and the last 199").lacks(ids[1])
		w.drain(publishAll)
		w.command(command).has(ids[3], ids[202], "the last 200 published").lacks(ids[2])
	})
}

func TestHistoryNamesTheArgumentThatMatchedAndBlamesOnlyWorkOfTheKey(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		key := uuid.Max.String()
		other := w.enqueueJob(events.PaymentCaptureV1{ChargeID: uuid.Max, AccountID: uuid.New()})
		keyless := w.enqueueJob(events.ReceiptSendV1{ChargeID: uuid.Max})
		w.execute("UPDATE job SET attempts = 1, available_at = " + w.inAnHour("available_at"))
		matches := w.command("history " + key).
			all(`id +(\S+)\n +matched +by its argument charge_id`)
		w.want("matched by an argument", matches, []string{other, keyless})
		p := w.get("key?key=" + key).has("matched by its argument charge_id").lacks("Blocked by")
		w.want("shown apart", p.section("arguments").ids(), []string{other, keyless})

		// The key is now known to be an account's, which a charge can equal only by chance.
		own := w.enqueueJob(events.PaymentCaptureV1{ChargeID: uuid.New(), AccountID: uuid.Max})
		w.execute("UPDATE job SET attempts = 1, available_at = " + w.inAnHour("available_at"))
		p = w.get("key?key="+key).lacks(other, keyless)
		w.want("blocked by", p.section("holders").ids(), []string{own})
	})
}

func TestMessagesOfARemovedConsumerAreNotCalledRetrying(t *testing.T) {
	eachEngine(t, "personal", func(w *world) {
		w.park()
		w.execute("UPDATE " + w.table("inbox_dead") + " SET blocking = true, replaying = true, " +
			"consumer = 'removed' WHERE consumer = '" + sample.Consumers[0] + "'")
		for _, p := range []page{
			w.command("history " + secret + "-parked"), w.command("inbox list"),
			w.get("key?key=" + secret + "-parked").section("history"),
		} {
			p.has("unknown consumer").lacks("retrying")
		}
		w.get("waiting").has("unknown consumer")
	})
}

func TestJobThatWasInterruptedTwiceIsSuspected(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		once := w.enqueueJob(events.ReceiptSendV1{ChargeID: uuid.Max})
		w.execute("UPDATE job SET attempts = 1, priority = 2")
		twice := w.enqueueJob(events.ReceiptSendV1{ChargeID: uuid.Max})
		w.execute("UPDATE job SET attempts = 2, priority = 1 WHERE attempts = 0",
			"UPDATE job SET last_error = "+
				"'the lease expired: the process stopped, or the handler ignored its timeout'")
		for _, p := range []page{w.printStatus(), w.get("?all=1").section("problems")} {
			p.has("may be crashing the process", "jobs cancel "+twice).lacks(once)
		}
	})
}

// unanswering is a store whose outbox is behind a lock.
type unanswering struct{ *storetest.Store }

func (s unanswering) Parts() storage.Parts { return s.ReplacedBy(s) }

func (unanswering) CountEvents(
	context.Context, eventstore.CountEventsParams,
) (eventstore.CountEventsResult, error) {
	return eventstore.CountEventsResult{}, fmt.Errorf("count: %w", context.DeadlineExceeded)
}

func TestOverviewSaysThatALockMayKeepItFromMeasuring(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "sqlite/payments")
	w.serve(unanswering{storetest.Of(w.Store)})
	w.get("").has("cannot be updated", "A lock, such as that of a migration, may be the cause")
}

func TestVerifyWarnsOfEachMissingIndexOfTheSchema(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		before := w.command("verify").lacks("is missing").status
		for index, table := range map[string]string{
			"inbox_hold_due": "inbox_hold", "job_tracked_age": "job_tracked",
		} {
			if w.engine() == "mysql" {
				index += " ON " + table
			}
			w.execute("DROP INDEX " + index)
		}
		named := w.command("verify").is(before).all(`WARNING +indexes: the index \S*?(\w+)"? is`)
		w.want("missing indexes", named, []string{"inbox_hold_due", "job_tracked_age"})
		if w.engine() != "mysql" {
			w.execute("DROP INDEX outbox_causation")
			p := w.command("verify").is(operate.ExitProblems)
			w.want("mentions", len(p.all(`(outbox_causation)`)), 1)
		}
	})
}

func TestVerifyWarnsOfAnInvalidIndex(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "postgresql/payments")
	// A failed CREATE INDEX CONCURRENTLY leaves this state.
	w.execute("UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'job_due'::regclass")
	named := w.command("verify").all(`WARNING +indexes: the index \S*?(\w+)"? is invalid`)
	w.want("invalid indexes", named, []string{"job_due"})
}
