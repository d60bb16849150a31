// Package mysqltest gives your tests a real MySQL or MariaDB: one server per test binary, started
// on first use, and a new database per call. The database's user has no privileges outside it.
// For speed, the server does not flush each commit, so every DSN has the parameter
// @outboxgen_accept_loss=1.
//
// It uses the server named by OUTBOXGEN_TEST_MYSQL_DSN or OUTBOXGEN_TEST_MARIADB_DSN, whose account
// must be able to create databases and users. Otherwise it starts a container or, failing that, a
// private instance of the installed server, which ends with the test binary. Without any of these,
// a test is skipped, or fails if CI is set.
//
// Set OUTBOXGEN_TEST_MYSQL_FLAVOUR to MySQL or MariaDB to choose between them. The default is the
// named server's flavour, else the installed one's, else MariaDB.
package mysqltest

import (
	"database/sql"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
)

// Open returns a pool on a new, empty database. Apply your migrations to it. Params are DSN
// parameters, such as "multiStatements=true". When the test ends, the pool is closed and the
// database dropped. Tests may call Open in parallel, and more than once.
func Open(t testing.TB, params ...string) *sql.DB {
	t.Helper()
	return mysqlenv.Open(t, params...)
}

// DSN is like Open, but returns the DSN, for a migration tool or another process.
func DSN(t testing.TB, params ...string) string {
	t.Helper()
	return mysqlenv.New(t).With(params...)
}
