//go:build servers

package hosted_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	pgsql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// withPublicAPI returns a database that gives every new object to the role anon, as Supabase does.
// The role pg_monitor stands for any other role with such grants.
func withPublicAPI(t *testing.T, driver string) (db *sql.DB, url string) {
	url = postgresenv.New(t).URL
	db = open(t, driver, url)
	exec(t, db, `DO $$ BEGIN CREATE ROLE anon;
		EXCEPTION WHEN duplicate_object OR unique_violation THEN END $$`)
	for _, kind := range []string{"TABLES", "SEQUENCES", "FUNCTIONS"} {
		exec(t, db, "ALTER DEFAULT PRIVILEGES GRANT ALL ON "+kind+" TO anon, pg_monitor")
	}
	return db, url
}

func join(t *testing.T, store storage.Store) error {
	_, err := parts.Of(store).Join(t.Context(),
		eventstore.JoinParams{Relay: uuid.New(), Lease: time.Minute})
	return err
}

// rowsAs returns how many rows a statement reads or changes as a role, or 0 if it is refused.
func rowsAs(t *testing.T, db *sql.DB, role, statement string) int64 {
	tx, err := db.Begin()
	must(t, err)
	defer func() { _ = tx.Rollback() }()
	_, err = tx.Exec("SET LOCAL ROLE " + role)
	must(t, err)

	result, err := tx.Exec(statement)
	var refusal interface{ SQLState() string }
	if errors.As(err, &refusal) && refusal.SQLState() == "42501" {
		return 0
	}
	must(t, err)
	n, err := result.RowsAffected()
	must(t, err)
	return n
}

// The test reads the rights on every object, so it also covers those of later migrations.
func TestRoleOfAPublicAPIKeepsOnlyTheRightsToEnqueue(t *testing.T) {
	t.Parallel()
	for _, driver := range []string{"postgres", "pgx"} {
		db, _ := withPublicAPI(t, driver)
		exec(t, db, "CREATE TABLE own ();"+fixtures.Schema("postgresql/databasesql"))
		store := pgsql.NewStore(db)
		must(t, join(t, store))
		// Maintain creates the partitions.
		_, err := parts.Of(store).Maintain(t.Context(), eventstore.MaintainParams{})
		must(t, err)

		var left string
		must(t, db.QueryRow(`SELECT string_agg(name || ' ' || privilege_type, ', '
				ORDER BY name COLLATE "C", privilege_type)
			FROM (SELECT relname::text, relacl FROM pg_class WHERE relname <> 'own' UNION ALL
				SELECT proname, proacl FROM pg_proc
				WHERE prosecdef OR NOT has_function_privilege('public', oid, 'EXECUTE')
			) AS o (name, acl),
				aclexplode(acl)
			WHERE grantee = 'anon'::regrole AND privilege_type NOT IN ('REFERENCES', 'MAINTAIN')`).
			Scan(&left))
		const want = "job INSERT, job SELECT, job UPDATE, job_tracked SELECT, outbox INSERT, " +
			"outbox_delayed INSERT, outbox_meta SELECT, outbox_schema SELECT"
		if left != want {
			t.Errorf("%s: anon has %s, want %s", driver, left, want)
		}
		if rowsAs(t, db, "anon", "INSERT INTO own DEFAULT VALUES") != 1 {
			t.Errorf("%s: anon has lost the service's own table", driver)
		}
	}
}

func TestServiceEnqueuesUnderTheRoleOfAPublicAPI(t *testing.T) {
	t.Parallel()
	db, url := withPublicAPI(t, "postgres")
	exec(t, db, fixtures.Schema("postgresql/payments"))
	pool, err := pgxpool.New(t.Context(), url)
	must(t, err)
	t.Cleanup(pool.Close)
	store := events.NewStore(pool)
	c := operate.Config{Service: service.Config{Store: store}}
	command(t, c, "verify", operate.ExitProblems, "as the role anon")
	must(t, join(t, store))
	command(t, c, "verify", operate.ExitOK)

	ctx := t.Context()
	capture := events.PaymentCaptureV1{ChargeID: uuid.New(), AccountID: uuid.New()}
	enqueue := func(ctx context.Context, setting string) error {
		return store.Transact(ctx, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, "SET LOCAL ROLE anon;"+setting)
			must(t, err)
			if _, err := store.EnqueuePaymentCaptureV1(ctx, tx, capture); err != nil {
				return err
			}
			_, err = store.Enqueue(ctx, tx, events.ChargeCapturedV1{ChargeID: capture.ChargeID})
			return err
		})
	}
	must(t, enqueue(ctx, ""))
	must(t, enqueue(ctx, "")) // the job is a duplicate, which leaves a standby
	if enqueue(ctx, "SET LOCAL request.method = 'POST'") == nil {
		t.Error("a request of the API can add rows")
	}

	for statement, rows := range map[string]int64{
		"SELECT FROM job": 2, "UPDATE job SET priority = 0": 2, "DELETE FROM job": 2,
		"SELECT FROM outbox": 2, "SELECT FROM outbox_status": 2, "DELETE FROM outbox": 2,
	} {
		api, other := rowsAs(t, db, "anon", statement), rowsAs(t, db, "pg_monitor", statement)
		if api != 0 || other != rows {
			t.Errorf("%s: got %d rows as anon and %d as another role, want 0 and %d", statement,
				api, other, rows)
		}
	}
}

func TestRelayRefusesAnExposureThatItCannotEnd(t *testing.T) {
	t.Parallel()
	db, _ := withPublicAPI(t, "postgres")
	exec(t, db, fixtures.Schema("postgresql/databasesql")+"GRANT SELECT ON outbox_dead TO PUBLIC")
	store := pgsql.NewStore(db)
	err := join(t, store)
	if !errors.Is(err, outbox.ErrUnusable) {
		t.Fatalf("got %v, want a refusal", err)
	}
	_, remedy, _ := strings.Cut(err.Error(), "must run: ")
	exec(t, db, remedy)
	must(t, join(t, store))
}

type idleWorker struct{}

func (idleWorker) RunChoreWriteV1(context.Context, pgsql.ChoreWriteTx, pgsql.ChoreWriteV1) error {
	return nil
}

func TestServiceWithoutARelayRefusesAnExposureAndChangesNothing(t *testing.T) {
	t.Parallel()
	db, _ := withPublicAPI(t, "postgres")
	exec(t, db, fixtures.Schema("postgresql/databasesql")+"GRANT SELECT ON outbox_dead TO PUBLIC")
	store := pgsql.NewStore(db)
	handlers := pgsql.Handlers{Chores: idleWorker{}, Elsewhere: []string{"Witness", "API"}}

	err := service.Run(t.Context(), service.Config{Store: store, Handlers: handlers.Bind(store)})
	if !errors.Is(err, outbox.ErrUnusable) || !strings.Contains(err.Error(), "FROM PUBLIC") {
		t.Errorf("got %v, want a refusal with its remedy", err)
	}
	if rowsAs(t, db, "anon", "SELECT FROM idempotency_key UNION ALL SELECT") != 1 {
		t.Error("anon has lost a right, on which a running service may depend")
	}
}

// Such a restore leaves PostgreSQL's default, by which every role may call every function.
func TestRelayStartsAfterARestoreWithoutPrivileges(t *testing.T) {
	t.Parallel()
	db, _ := withPublicAPI(t, "postgres")
	exec(t, db, fixtures.Schema("postgresql/databasesql")+
		"GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO PUBLIC")
	must(t, join(t, pgsql.NewStore(db)))

	const callable = `SELECT FROM pg_proc WHERE prosecdef AND has_function_privilege(oid, 'EXECUTE')
		AND pronamespace = 'public'::regnamespace`
	if n := rowsAs(t, db, "anon", callable); n != 0 {
		t.Errorf("anon may call %d functions that run with their owner's rights", n)
	}
}

func TestOwnerThatServesAPublicAPIKeepsItsRights(t *testing.T) {
	t.Parallel()
	db, _ := withPublicAPI(t, "postgres")
	exec(t, db, fixtures.Schema("postgresql/databasesql")+"ALTER TABLE outbox_dead OWNER TO anon")
	if err := join(t, pgsql.NewStore(db)); !errors.Is(err, outbox.ErrUnusable) {
		t.Errorf("got %v, want a refusal", err)
	}
	if rowsAs(t, db, "anon", "SELECT FROM outbox_dead UNION ALL SELECT") != 1 {
		t.Error("the owner can no longer read its table")
	}
}
