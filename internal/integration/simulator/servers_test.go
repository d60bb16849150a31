//go:build servers

package simulator

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/prefixed/events"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const effectTable = "CREATE TABLE effect (seq SERIAL, invocation INTEGER)"

func TestServersPostgreSQL(t *testing.T) {
	inRealTime(t, engine{
		create: func(t *testing.T) func() (driver.Conn, error) {
			url := postgresenv.New(t).URL
			db, err := sql.Open("pgx", url)
			must(t, err)
			defer func() { _ = db.Close() }()
			// The fixture reconciles the table charges.
			_, err = db.Exec(fixtures.Schema("postgresql/databasesql") + ";" + effectTable +
				"; CREATE TABLE charges (id uuid, created_at timestamptz)")
			must(t, err)
			return func() (driver.Conn, error) { return db.Driver().Open(url) }
		},
		newStore: func(w *world, db *sql.DB) store {
			s := postgres.NewStore(db)
			return postgresStore{s, &hooks{w, func() inbox.Store[*sql.Tx] { return s }}}
		},
	})
}

func TestServersMySQL(t *testing.T) {
	inRealTime(t, engine{
		create: func(t *testing.T) func() (driver.Conn, error) {
			database := mysqlenv.Migrated(t, fixtures.Schema("mysql/prefixed")+effectTable)
			d := database.Open(t).Driver()
			return func() (driver.Conn, error) { return d.Open(database.DSN) }
		},
		newStore: func(w *world, db *sql.DB) store {
			s := mysql.NewStore(db)
			return mysqlStore{s, &hooks{w, func() inbox.Store[*sql.Tx] { return s }}}
		},
	})
}

// inRealTime runs a sixth of the seeds, and does not shorten the plans that fail.
func inRealTime(t *testing.T, e engine) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+(*seeds+5)/6; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			p := planOf(t, seed)
			p.Stores = min(p.Stores, 2) // a server's connections are limited
			defer func() {
				if t.Failed() {
					t.Logf("the plan of seed %d: %v", seed, p)
				}
			}()
			if f := run(t, e, p); f != nil {
				t.Errorf("seed %d fails the check %q: %s", seed, f.check, f.reason)
			}
		})
	}
}

type postgresStore struct {
	*postgres.Store
	*hooks
}

func (s postgresStore) enqueue(
	ctx context.Context, tx *sql.Tx, things []thing, o ...outbox.EnqueueOption,
) error {
	_, err := s.EnqueueVersions(ctx, tx, asEvents[postgres.Event](things), o...)
	return err
}

type mysqlStore struct {
	*mysql.Store
	*hooks
}

func (s mysqlStore) enqueue(
	ctx context.Context, tx *sql.Tx, things []thing, o ...outbox.EnqueueOption,
) error {
	_, err := s.EnqueueVersions(ctx, tx, asEvents[mysql.Event](things), o...)
	return err
}
