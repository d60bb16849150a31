//go:build servers

package hosted_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	captured "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/captured/events"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgcatalog"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
)

func TestVerifyFailsUntilDisabledTriggersAreRestored(t *testing.T) {
	t.Parallel()
	db := open(t, "pgx", postgresenv.New(t).URL)
	exec(t, db, fixtures.Schema("postgresql/databasesql"))
	remedy := regexp.MustCompile(`PROBLEM +triggers: .*; run (.*)`)
	remedies := func(want int) [][]string {
		t.Helper()
		// The exit code is always 1, because the service's own tables are missing.
		output := command(t, servicetest.OnStore(events.NewStore(db)), "verify",
			operate.ExitProblems)
		found := remedy.FindAllStringSubmatch(output, -1)
		if len(found) != want {
			t.Fatalf("got %d problems with triggers, want %d:\n%s", len(found), want, output)
		}
		return found
	}

	remedies(0)
	exec(t, db, "ALTER TABLE outbox DISABLE TRIGGER ALL; ALTER TABLE job DISABLE TRIGGER ALL")
	remedies(2)
	exec(t, db, "ALTER TABLE outbox ENABLE TRIGGER ALL; ALTER TABLE job ENABLE TRIGGER ALL")
	for _, found := range remedies(2) {
		exec(t, db, found[1])
	}
	remedies(0)
}

func TestVerifyFailsIfATriggerCannotDoItsWork(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]string{
		"DROP TRIGGER outbox_place ON outbox":       "outbox_place;",
		"ALTER FUNCTION job_place SECURITY INVOKER": "job_place;",
		"DROP FUNCTION outbox_check_row CASCADE":    "outbox_check_insert, outbox_check_update;",
		`DROP TRIGGER job_place ON job;
		CREATE TRIGGER job_place AFTER INSERT ON job FOR EACH ROW EXECUTE FUNCTION job_place();
		ALTER TABLE job ENABLE ALWAYS TRIGGER job_place`: "job_place;",
	} {
		db := open(t, "pgx", postgresenv.New(t).URL)
		exec(t, db, fixtures.Schema("postgresql/databasesql")+change)
		output := command(t, servicetest.OnStore(events.NewStore(db)), "verify",
			operate.ExitProblems)
		isNamed := strings.Contains(output, "or have been changed: "+want)
		if !isNamed || strings.Count(output, "PROBLEM  triggers") != 1 {
			t.Errorf("after %s, verify does not name only %s\n%s", change, want, output)
		}
	}
}

func TestTriggersAreFoundUnderASchemaAndAPrefix(t *testing.T) {
	t.Parallel()
	pool, err := pgxpool.New(t.Context(), postgresenv.New(t).URL)
	must(t, err)
	t.Cleanup(pool.Close)
	store := parts.Of(captured.NewStore(pool)).Postgres

	for _, step := range []struct{ statements, want string }{
		{fixtures.Schema("postgresql/captured"), "[]"},
		{"DROP TRIGGER outbox_capture ON shop.app_outbox", "[{outbox_capture shop.app_outbox }]"},
	} {
		_, err := pool.Exec(t.Context(), step.statements)
		must(t, err)
		found, err := pgcatalog.FaultyTriggers(t.Context(), store)
		must(t, err)
		if got := fmt.Sprint(found); got != step.want {
			t.Errorf("got %s, want %s", got, step.want)
		}
	}
}
