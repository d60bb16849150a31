package postgresenv

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
)

// A Template gives tests databases that are prepared alike. It prepares one database and copies it,
// which is quicker than applying migrations for each test.
type Template struct {
	// Prepare fills an empty database. It must leave no connection open outside the pool.
	Prepare func(context.Context, *pgxpool.Pool) error

	once     sync.Once
	original Database
	err      error
}

// New is like the package's [New], but returns a prepared database.
func (tp *Template) New(t testing.TB) Database {
	t.Helper()
	server := Shared(t)
	if !server.Own() { // the original would stay on the server after the tests
		db := New(t)
		if err := tp.prepare(t.Context(), db); err != nil {
			t.Fatal(err)
		}
		return db
	}
	tp.once.Do(func() {
		tp.original, tp.err = server.CreateDatabase(context.Background())
		if tp.err == nil {
			tp.err = tp.prepare(context.Background(), tp.original)
		}
		if tp.err == nil {
			// Closed connections take a moment to end, and a copy waits only 5 seconds for them.
			tp.err = server.exec(context.Background(), `SELECT pg_terminate_backend(pid, 120000)
				FROM pg_stat_activity WHERE datname = '`+tp.original.Name+`'`)
		}
	})
	if tp.err != nil {
		t.Fatal(tp.err)
	}
	return newCopy(t, tp.original.Name)
}

func (tp *Template) prepare(ctx context.Context, db Database) error {
	pool, err := pgxpool.New(ctx, db.URL)
	if err != nil {
		return err
	}
	defer pool.Close()
	return tp.Prepare(ctx, pool)
}

var templates sync.Map // from a script to its *Template

// Migrated is like [New], but returns a copy of a database in which the script has run.
func Migrated(t testing.TB, script string) Database {
	t.Helper()
	template, _ := templates.LoadOrStore(script, &Template{
		Prepare: func(ctx context.Context, pool *pgxpool.Pool) error {
			_, err := pool.Exec(ctx, script)
			return err
		},
	})
	return template.(*Template).New(t)
}
