//go:build servers

package stores_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/personal/events"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/stores"
	outboxpostgres "github.com/outboxgen/outboxgen/runtime/stores/postgres"
)

// verify returns the output of that command, whatever it finds.
func (w *world) verify(program operate.Config) output {
	text, _ := servicetest.Try(w, program, "verify --store-timeout 3m")
	w.Log(text)
	return output{w.T, text}
}

func TestVerifyComparesTheBudgetWithTheServersLimit(t *testing.T) {
	onEach(t, func(w *world) {
		w.add("a")
		program := w.program()
		program.Service.Stores.Connections = 8
		w.verify(program).has(`^ok +connections`)
		program.Service.Stores.Connections = 100_000
		w.verify(program).has(`^WARNING +connections: .*max_connections`)
	}, "schemas", "mysql")
}

func TestVerifyComparesTheBudgetWithTheLimitsOfRolesAndDatabases(t *testing.T) {
	onEach(t, func(w *world) {
		all := w.add("a", "b")
		owner, program := all[0].URL, w.program()
		program.Service.Stores.Connections = 12
		admin := func(statement string) {
			if w.schemas {
				w.exec(owner, statement)
				return
			}
			_, err := mysqlenv.Shared(w.T, mysqlenv.Default()).Admin.Exec(statement)
			w.must(err)
		}
		// limit gives a store a role that may have 20 connections.
		limit := func(l stores.Location) (use func(stores.Location)) {
			role := fmt.Sprint("limited_", uuid.New().ID())
			use = func(l stores.Location) {
				if w.schemas {
					l.URL += "&password=test&user=" + role
				} else {
					l.URL = role + ":test" + l.URL[strings.Index(l.URL, "@"):]
				}
				w.relist(l)
			}
			if w.schemas {
				admin("CREATE ROLE " + role + " LOGIN CONNECTION LIMIT 20 PASSWORD 'test' " +
					"IN ROLE pg_read_all_data, pg_write_all_data")
			} else {
				admin("CREATE USER " + role + " IDENTIFIED BY 'test' " +
					"WITH MAX_USER_CONNECTIONS 20")
				admin("GRANT SELECT, INSERT, UPDATE, DELETE ON *.* TO " + role)
			}
			w.Cleanup(func() { admin("DROP USER " + role) })
			use(l)
			return use
		}
		limit(all[0])(all[1])
		w.verify(program).has(`^WARNING +connections: .*limit of the roles .* leaves 9 for each`)
		limit(all[1])
		w.verify(program).has(`^ok +connections`)
		if w.schemas {
			admin(`DO $$ BEGIN EXECUTE format('ALTER DATABASE %I CONNECTION LIMIT 20',
				current_database()); END $$`)
			w.verify(program).has(`^WARNING +connections: .*limit of the databases`)
		}
	}, "schemas", "mysql")
}

func TestRefusedConnectionOfOneRoleIsReportedAndStopsNoOtherStore(t *testing.T) {
	onEach(t, func(w *world) {
		b, role := w.add("a", "b")[1], fmt.Sprint("limited_", uuid.New().ID())
		owner := b.URL
		w.exec(owner, "CREATE ROLE "+role+" LOGIN CONNECTION LIMIT 0 PASSWORD 'test'")
		w.Cleanup(func() { w.exec(owner, "DROP ROLE "+role) })
		b.URL += "&password=test&user=" + role
		w.relist(b)
		r := w.start()
		r.awaitGauge(metric.StoreFailing, 1, "(connections)")
		r.expectWork("a")
	}, "schemas")
}

func TestIdleStoreFailsWhileItIsReadOnly(t *testing.T) {
	onEach(t, func(w *world) {
		b := w.add("a", "b")[1]
		r := w.start()
		r.awaitStores("idle", 2)
		setReadOnly := func(value string) {
			url := b.URL + "&default_transaction_read_only=off"
			w.exec(url, `DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET `+
				`default_transaction_read_only = `+value+`', current_database()); END $$`)
			w.exec(url, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
				WHERE datname = current_database() AND pid <> pg_backend_pid()`)
		}
		setReadOnly("on")
		r.awaitGauge(metric.StoreFailing, 1, "b")
		setReadOnly("off")
		r.awaitGauge(metric.StoreFailing, 0, "b")
	}, "databases")
}

// retaining returns a program whose stores keep published events, and migrate with a script.
func (w *world) retaining(script string) operate.Config {
	program := w.program()
	program.Service.Handlers = new(postgres.Store).DeclaredHandlers()
	program.Service.Stores.Open = func(
		_ context.Context, db *stores.Database,
	) (stores.Opened, error) {
		pool, err := outboxpostgres.Pool(db)
		store := postgres.NewStore(pool)
		migrate := func(ctx context.Context) error {
			_, err := pool.Exec(ctx, script)
			if err == nil {
				_, err = parts.Of(store).Inspect(ctx, eventstore.InspectParams{})
			}
			return err
		}
		opened := stores.Opened{Store: store, Handlers: store.DeclaredHandlers(), Migrate: migrate}
		return opened, err
	}
	return program
}

func TestSchemaCanUseTypesInPublicAndBeRenamed(t *testing.T) {
	onEach(t, func(w *world) {
		l, _ := w.create("a")
		w.relist(l)
		w.exec(l.URL, "CREATE DOMAIN public.email AS text")
		program := w.retaining(fixtures.Schema("postgresql/personal") + ";SELECT ''::email")
		w.commandOf(program, 2, "migrate").has(`search_path=public`)
		l.URL += "&search_path=public"
		w.relist(l)
		w.commandOf(program, 0, "migrate")

		w.exec(l.URL, `ALTER SCHEMA "Of-a" RENAME TO "Renamed"`)
		l.Schema = "Renamed"
		w.relist(l)
		program = w.retaining("SELECT")
		w.verify(program).has(`^PROBLEM +pruning: .*run migrate --store a$`)
		w.commandOf(program, 0, "migrate --store a")
		w.verify(program).has(`payloads`).lacks(`pruning`)
	}, "schemas")
}
