// Package mysqlenv gives tests real MariaDB and MySQL servers: one of each flavour per test binary,
// started on first use, and a new database per call.
//
// It uses the server named by OUTBOXGEN_TEST_MARIADB_DSN or OUTBOXGEN_TEST_MYSQL_DSN, else a
// container, else a private instance of the programs on this machine or in .testdeps. Our own
// tests try the container last. Without any server, a test is skipped, or fails if CI is set.
package mysqlenv

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/suite"
)

// Flavour is a kind of server.
type Flavour string

// The supported flavours.
const (
	MariaDB Flavour = "MariaDB"
	MySQL   Flavour = "MySQL"
)

const envFlavour = "OUTBOXGEN_TEST_MYSQL_FLAVOUR"

// Flavours lists both flavours.
var Flavours = []Flavour{MariaDB, MySQL}

// Default returns the flavour in OUTBOXGEN_TEST_MYSQL_FLAVOUR. Otherwise it prefers a named server
// to an installed one, and MariaDB, which starts faster, to MySQL.
func Default() Flavour { return defaultFlavour() }

var defaultFlavour = sync.OnceValue(func() Flavour {
	if name := os.Getenv(envFlavour); name != "" {
		return Flavour(name)
	}
	for _, f := range Flavours {
		if os.Getenv(f.variable()) != "" {
			return f
		}
	}
	for _, f := range Flavours {
		if _, err := f.find(); err == nil {
			return f
		}
	}
	return MariaDB
})

// variable returns the environment variable that names a server.
func (f Flavour) variable() string {
	return "OUTBOXGEN_TEST_" + strings.ToUpper(string(f)) + "_DSN"
}

// New returns an empty database on the shared server of the default flavour.
func New(t testing.TB) Database {
	t.Helper()
	return Shared(t, Default()).New(t)
}

// Open is short for New(t).Open(t, params...).
func Open(t testing.TB, params ...string) *sql.DB {
	t.Helper()
	return New(t).Open(t, params...)
}

// use skips one of our own tests under -short, and otherwise logs the flavour that it runs on.
func use(t testing.TB, f Flavour) {
	t.Helper()
	if suite.Own() {
		suite.Needs(t, string(f))
		t.Logf("the server is %s", f)
	}
}

var shared sync.Map // Flavour to func() (*Server, error)

// Shared returns the server of a flavour that tests share. Tests must not stop or reconfigure it.
func Shared(t testing.TB, f Flavour) *Server {
	t.Helper()
	use(t, f)
	start, _ := shared.LoadOrStore(f, sync.OnceValues(func() (*Server, error) {
		if os.Getenv(f.sharedVariable()) != "" {
			return connectNamed(context.Background(), f, f.sharedVariable())
		}
		return Start(context.Background(), Config{Flavour: f})
	}))
	s, err := start.(func() (*Server, error))()
	require(t, err)
	return s
}

// Private starts a private instance, and stops it when the test ends.
func Private(t testing.TB, cfg Config) *Server {
	t.Helper()
	use(t, cmp.Or(cfg.Flavour, Default()))
	s, err := StartPrivate(t.Context(), cfg)
	require(t, err)
	s.disposable = true
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// New returns an empty database, which is dropped when the test ends.
func (s *Server) New(t testing.TB) Database {
	t.Helper()
	db, err := s.CreateDatabase(t.Context())
	require(t, err)
	if s.disposable {
		return db // the server may be dead by then
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		if err := s.DropDatabase(ctx, db); err != nil {
			t.Error(err)
		}
	})
	return db
}

// Open returns a pool for the database's owner, which is closed when the test ends. Params are DSN
// parameters, such as "multiStatements=true".
func (d Database) Open(t testing.TB, params ...string) *sql.DB {
	t.Helper()
	db, err := sql.Open("mysql", d.With(params...))
	require(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

func require(t testing.TB, err error) {
	t.Helper()
	ci := !slices.Contains([]string{"", "0", "false", "no"}, strings.ToLower(os.Getenv("CI")))
	if errors.Is(err, ErrUnavailable) && !ci {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
}
