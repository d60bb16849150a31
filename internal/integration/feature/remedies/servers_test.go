//go:build servers

package remedies

import (
	"context"
	"database/sql"
	"net/url"
	"strings"
	"testing"

	"github.com/google/uuid"
	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// serverCauses need PostgreSQL, and run in real time.
var serverCauses = causes{
	survey.SequenceBehind: {onPostgreSQL(func(s *server) {
		s.open(postgresenv.New(s.T))
		s.exec(`INSERT INTO outbox (seq, shard, id, type, version, topic, key, payload,
			content_type) OVERRIDING SYSTEM VALUE
			VALUES (5000, 0, gen_random_uuid(), 'a.b', 1, 'things', 'a', '{}', 'application/json')`)
		s.isDone = "SELECT nextval('outbox_seq') > 5000"
	})},
	survey.UnusableConnection: {onPostgreSQL(func(s *server) {
		s.open(postgresenv.New(s.T))
		s.exec("ALTER SEQUENCE outbox_seq CACHE 10")
		s.fix = func() { s.exec("ALTER SEQUENCE outbox_seq CACHE 1") }
	})},
	survey.IncompleteStatus:  {onPostgreSQL(denyOneTable)},
	survey.CommitsAreWaiting: {onPostgreSQL(loseStandby)},
	survey.StandbyBehind:     {onPostgreSQL(pauseStandby)},
}

// server is an incident in a service whose only listed store is on PostgreSQL. No process runs.
type server struct {
	*testing.T
	admin  *sql.DB
	url    string // of the commands
	fix    func() // if set, removes the cause
	isDone string // if set, a query that reports whether new work would be in order
}

func onPostgreSQL(provoke func(*server)) cause {
	return func(t *testing.T, test func(*testing.T, incident)) {
		t.Parallel()
		s := &server{T: t}
		provoke(s)
		test(t, s)
	}
}

func (s *server) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *server) connect(url string) *sql.DB {
	db, err := sql.Open("pgx", url)
	s.must(err)
	s.Cleanup(func() { _ = db.Close() })
	db.SetMaxIdleConns(0) // the start of a standby restarts its primary
	return db
}

func (s *server) open(db postgresenv.Database) {
	s.url, s.admin = db.URL, s.connect(db.URL+"&synchronous_commit=local")
	s.exec(fixtures.Schema("postgresql/databasesql") +
		"; CREATE TABLE charges (id uuid PRIMARY KEY, created_at timestamptz)")
}

func (s *server) openPrivate() (*postgresenv.Server, postgresenv.Database) {
	primary := postgresenv.StartPrivate(s.T,
		postgresenv.Config{Settings: map[string]string{"synchronous_commit": "on"}})
	db, err := primary.CreateDatabase(s.Context())
	s.must(err)
	s.open(db)
	return primary, db
}

func (s *server) exec(statement string) {
	s.Helper()
	_, err := s.admin.Exec(statement)
	s.must(err)
}

func (s *server) run(line string) string {
	s.Helper()
	list := func(context.Context) ([]stores.Location, error) {
		return []stores.Location{{Name: "a", URL: s.url}}, nil
	}
	open := func(_ context.Context, d *stores.Database) (stores.Opened, error) {
		db, err := d.OpenDB("pgx")
		if err != nil {
			return stores.Opened{}, err
		}
		store := events.NewStore(db)
		return stores.Opened{Store: store, Handlers: bind(store)}, nil
	}

	config := service.Config{
		Stores: &stores.Config{List: list, Open: open}, Handlers: bind(new(events.Store)),
	}
	return servicetest.Command(s, operate.Config{Service: config}, line)
}

// bind leaves the fixture's handlers to other programs.
func bind(store *events.Store) binding.Set {
	return binding.Set{Service: store.DeclaredHandlers().Service, Types: events.PayloadTypes()}
}

func (s *server) await(check func() error) {
	s.Helper()
	eventually.Succeeds(s, check)
}

func (s *server) removeCause() {
	if s.fix != nil {
		s.fix()
	}
}

func (s *server) checkWork() error {
	if s.isDone != "" {
		s.awaitTrue(s.admin, s.isDone)
	}
	return nil
}

func (s *server) awaitTrue(db *sql.DB, query string) {
	s.Helper()
	eventually.True(s, query, func() (holds bool) {
		return db.QueryRow(query).Scan(&holds) == nil && holds
	})
}

func denyOneTable(s *server) {
	s.open(postgresenv.New(s.T))
	role := "reader_" + strings.ReplaceAll(uuid.NewString(), "-", "")
	s.exec("CREATE ROLE " + role + "; GRANT ALL ON ALL TABLES IN SCHEMA public TO " + role +
		"; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO " + role +
		"; REVOKE SELECT ON inbox_attempt FROM " + role)
	s.Cleanup(func() { s.exec("DROP OWNED BY " + role + "; DROP ROLE " + role) })

	s.url += "&role=" + url.QueryEscape(role)
	s.fix = func() { s.exec("GRANT SELECT ON inbox_attempt TO " + role) }
}

func loseStandby(s *server) {
	s.openPrivate()
	require := func(standby string) {
		s.exec("ALTER SYSTEM SET synchronous_standby_names = '" + standby + "'")
		s.exec("SELECT pg_reload_conf()")
	}

	require("absent")
	s.fix = func() { require("") }
}

// pauseStandby also adds a minute to the age of the standby's data, so that it need not wait.
func pauseStandby(s *server) {
	const replace = `CREATE OR REPLACE FUNCTION pg_catalog.pg_last_xact_replay_timestamp()
		RETURNS timestamptz LANGUAGE sql RETURN `
	primary, db := s.openPrivate()
	s.exec(replace + "now() - interval '1 minute'")

	process, err := primary.StartStandby(s.Context(), false)
	s.must(err)
	s.Cleanup(func() { _ = process.Stop() })
	s.url = process.URLOf(db)
	standby := s.connect(s.url)
	_, err = standby.Exec("SELECT pg_wal_replay_pause()")
	s.must(err)
	s.awaitTrue(standby, "SELECT pg_get_wal_replay_pause_state() = 'paused'")

	s.exec(replace + "now()")
	s.awaitTrue(standby, "SELECT pg_last_wal_replay_lsn() < pg_last_wal_receive_lsn()")
	s.fix = func() {
		_, err := standby.Exec("SELECT pg_wal_replay_resume()")
		s.must(err)
	}
}
