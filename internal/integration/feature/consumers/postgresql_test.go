//go:build servers

package consumers_test

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// awaitSessions waits until n sessions of the test's database match a condition.
func awaitSessions(t *testing.T, db *sql.DB, n int, condition string) {
	query := "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND " + condition
	eventually.Equal(t, "sessions with "+condition,
		func() int { return len(column(t, db, query)) }, n)
}

func TestServerSideFailuresAreChargedToTheirCause(t *testing.T) {
	t.Parallel()
	pool, db := openPostgreSQL(t, func(*pgxpool.Config) {})
	const idle = "SET LOCAL idle_in_transaction_session_timeout = 1"
	for statement, want := range map[string]inbox.Outcome{
		"SET LOCAL search_path = north":               inbox.OutcomeApplied,
		"SET LOCAL ROLE pg_monitor":                   inbox.OutcomeApplied,
		"DO $$ BEGIN RAISE deadlock_detected; END $$": inbox.OutcomeFailed,
		idle: inbox.OutcomeParked,
	} {
		expect(t, consumer(events.NewStore(pool), parking,
			func(ctx context.Context, tx pgx.Tx, _ *outbox.Message) error {
				if _, err := tx.Exec(ctx, statement); err != nil {
					return err
				}
				awaitSessions(t, db, 0, "query = '"+idle+"'")
				_, err := tx.Exec(ctx, "SELECT 1")
				return err
			}), message(1), want)
	}
}

func TestForgetSkipsNothingBesideAnotherProcess(t *testing.T) {
	t.Parallel()
	pool, db := openPostgreSQL(t, func(*pgxpool.Config) {})
	execute(t, db, `INSERT INTO inbox SELECT c, gen_random_uuid(), now() - h * interval '1 hour'
		FROM unnest('{books,mailer}'::text[]) c, unnest('{2,4}'::integer[]) h`)
	forgotten := make(chan int, 3)
	forget := func(consumer string, retention time.Duration) {
		r, err := parts.Of(events.NewStore(pool)).Inbox.Forget(t.Context(),
			consumerstore.ForgetParams{Consumer: consumer, Retention: retention, Limit: 10})
		if err != nil {
			t.Error(err)
		}
		forgotten <- r.Forgotten
	}
	holder, err := db.BeginTx(t.Context(), nil)
	must(t, err)
	_, err = holder.Exec("SELECT FROM inbox WHERE consumer = 'mailer' FOR UPDATE")
	must(t, err)
	go forget("mailer", 3*time.Hour)
	awaitSessions(t, db, 1, "wait_event_type = 'Lock'")
	forget("books", time.Hour)
	equal(t, "of another consumer", <-forgotten, 2)
	go forget("mailer", time.Hour)
	awaitSessions(t, db, 2, "wait_event_type = 'Lock'")
	must(t, holder.Rollback())
	equal(t, "of the same consumer", <-forgotten+<-forgotten, 2)
}

func TestConsumerWithoutRightsOnAttemptsStillWorks(t *testing.T) {
	t.Parallel()
	pool, db := openPostgreSQL(t, func(*pgxpool.Config) {})
	execute(t, db, "GRANT SELECT, INSERT ON inbox TO pg_monitor")
	config := pool.Config()
	config.ConnConfig.RuntimeParams["role"] = "pg_monitor"
	limited, err := pgxpool.NewWithConfig(t.Context(), config)
	must(t, err)
	defer limited.Close()
	store, other := events.NewStore(limited), message(2)
	other.Type = "thing.ignored"
	i := consumer(store, inbox.Config{Sources: []string{"things"}},
		func(context.Context, pgx.Tx, *outbox.Message) error { return nil })
	expect(t, i, message(1), inbox.OutcomeApplied)
	expect(t, i, other, inbox.OutcomeIgnored)
	equal(t, "upkeep reports it", i.Upkeep(t.Context()) != nil, true)
}
