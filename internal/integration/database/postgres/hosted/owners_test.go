//go:build servers

package hosted_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

func TestPartitionsOutliveTheLoginThatCreatedThem(t *testing.T) {
	t.Parallel()
	at, id := postgresenv.New(t).URL, strings.ReplaceAll(uuid.NewString(), "-", "")
	admin, owner, login := open(t, "pgx", at), `"Owner's `+id+`"`, "login_"+id
	exec(t, admin, "CREATE ROLE "+owner+"; GRANT ALL ON SCHEMA public TO "+owner+
		"; CREATE ROLE "+login+" LOGIN PASSWORD 'secret' IN ROLE "+owner)
	exec(t, admin, "SET ROLE "+owner+"; "+fixtures.Schema("postgresql/databasesql")+"; RESET ROLE")
	u, err := url.Parse(at)
	must(t, err)
	u.User = url.UserPassword(login, "secret")
	store := events.NewStore(open(t, "pgx", u.String()))
	owned := func() (n int) {
		must(t, admin.QueryRow(`SELECT count(*) FROM pg_class
			WHERE relkind = 'r' AND relowner = $1::text::regrole`, login).Scan(&n))
		return n
	}

	// An older relay left the partitions to its login, and a migration can leave a table.
	_, err = parts.Of(store).Maintain(t.Context(), eventstore.MaintainParams{})
	must(t, err)
	exec(t, admin, "ALTER TABLE outbox_dead OWNER TO "+login)
	verify := func() string { // Its exit code is 1, because the service's own tables are missing.
		return command(t, servicetest.OnStore(events.NewStore(admin)), "verify",
			operate.ExitProblems)
	}
	output := verify()
	if !regexp.MustCompile(`WARNING .*` + login + `.*TABLE outbox_sent_2`).MatchString(output) {
		t.Fatalf("verify does not warn of the login's partitions:\n%s", output)
	}
	exec(t, admin, regexp.MustCompile(`ALTER TABLE outbox_dead[^;]*`).FindString(output))
	if n := owned(); n != 3 {
		t.Fatalf("the login owns %d tables, want only the 3 partitions", n)
	}

	relay, err := outbox.NewRelay(store, new(outboxtest.RecordingPublisher), outbox.Config{})
	must(t, err)
	stop := servicetest.Go(t, relay.Run)
	eventually.Equal(t, "the login's tables", owned, 0)
	stop()
	if output := verify(); strings.Contains(output, login) {
		t.Errorf("verify still names the login:\n%s", output)
	}
}
