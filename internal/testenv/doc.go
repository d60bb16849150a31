// Package testenv provides databases for tests. Package postgresenv gives each test a new database
// on a PostgreSQL server, and package mysqlenv does the same on MariaDB and MySQL.
//
// Users get this module's requirements through postgrestest and mysqltest, so it must not require
// the client of any broker. The test brokers are in internal/integration/brokerenv.
//
// A test gets a database in one line:
//
//	pool := postgresenv.Open(t)      // *pgxpool.Pool on a database of the test's own
//	db := postgresenv.New(t)         // the same as a URL, for another process or driver: db.URL
//
// and outside of a test:
//
//	server, err := postgresenv.Start(ctx, postgresenv.Config{})
//	defer server.Stop()
//	db, err := server.CreateDatabase(ctx)
//
// docs/internals/testing.md says where the servers come from and which environment variables decide
// it.
//
// # Docker
//
// OUTBOXGEN_TEST_POSTGRES_IMAGE names an image that runs postgres and honours POSTGRES_PASSWORD;
// the default is postgres:18-alpine. Without a registry, scripts/docker-image.sh builds
// outboxgen-postgres:local. Set TESTCONTAINERS_RYUK_DISABLED=true if the clean-up image cannot be
// pulled, and TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1 inside a container that shares the host's
// network.
//
// # Private instances
//
// Tests that kill, replicate or reconfigure a server start a private instance of the installed or
// fetched programs, even where Docker is available. A private PostgreSQL has trust authentication
// and no fsync. Under root it runs as postgres or nobody, who must be able to read .testdeps/.
// MySQL's initialised data directory is cached under outboxgen/ in the user's cache directory.
package testenv
