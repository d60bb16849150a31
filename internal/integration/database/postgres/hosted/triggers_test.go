//go:build servers

package hosted_test

import (
	"regexp"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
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
