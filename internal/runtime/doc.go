// Package internal has no code. It is a map of the packages below it, grouped by purpose.
//
// The packages in the directory upper may import inbox, jobs and idempotency. Most of the others
// lie below those three; internal/archtest/layers_test.go has the layers. The types that a store
// exchanges with the runtime are in the top-level directory internal/runtime/store.
//
// # Transactions and connections
//
//   - handlertx runs the transactions of consumers, jobs and endpoints.
//   - enclosing carries a handler's transaction in its context.
//   - sqlconn adds hooks to the connections of database/sql.
//   - silence leaves connections that have stopped answering.
//
// # Stores and their tables
//
//   - store explains the files of the three stores below it.
//   - store/postgres is the store for PostgreSQL, on both drivers.
//   - store/mysql is the store for MySQL and MariaDB.
//   - store/sqlite is the store for SQLite.
//   - store/share copies the files that those stores have in common.
//   - store/adapter has the decisions that the stores have in common.
//   - store/adapter/internal/sqlite handles SQLite's connections and its one writer.
//   - store/pgxtx handles connections and transactions on pgx.
//   - store/pgsql does the same for PostgreSQL on database/sql.
//   - store/pgxwait sends the statements on pgx that wait for a synchronous standby.
//   - store/pgsession isolates handlers that share a PostgreSQL transaction.
//   - store/innodb handles connections and transactions on MySQL and MariaDB.
//   - store/mysqlwatch shows a MySQL connection's statements to the store.
//   - store/overflow lends a connection beyond the pool's limit.
//   - store/migrator applies the migrations of a store that has no migration tool.
//   - meminbox is an inbox store in memory, for tests.
//   - contract says what the runtime may ask of a store.
//   - pgcatalog examines a store's tables in PostgreSQL's own catalogue.
//   - sizing limits reads in bytes, and makes requests smaller while they fail.
//
// # Messages on their way to a consumer
//
//   - broker has the code that the transports share, including their settings and credentials.
//   - broker/codecs applies a service's codec for the transports.
//   - broker/report collects the findings of a transport's check.
//   - durability holds the topics whose events a broker would lose.
//   - relayed connects the relay with publishers that deliver straight to consumers.
//   - incoming turns received messages into events.
//   - external has the type names of other systems' messages.
//   - delivery holds what a transport knows about a message, for the inbox.
//   - presence records the running processes, their events and the paused consumers.
//   - propagation keeps the headers that follow the work in a context.
//   - upper/pausing pauses consumers that have no broker.
//
// # State that workers write and operators read
//
//   - jobrows decodes the state that a runner keeps in the tables of jobs.
//   - census completes the counts on which alerts depend.
//
// # Endpoints
//
//   - framework connects package idempotency to the adapters for web and RPC frameworks.
//
// # Services with several stores
//
//   - connbudget keeps the stores' connection pools within one budget.
//   - workshare divides workers between the stores.
//   - upper/multistore runs the stores.
//
// # The operators' commands and the console
//
//   - upper/offline opens a service's stores while a command uses them.
//   - upper/survey reads the state of a service, for status and the gauges.
//   - upper/history follows one key through events, messages and jobs.
//   - upper/operation selects, changes and audits rows.
//   - upper/verify checks a database and a broker.
//
// # Configuration
//
//   - declaration has generated code's descriptions of jobs, endpoints and handlers.
//   - env carries a worker's logger, observer and shared resources, and reads no variables.
//
// # Helpers
//
//   - scrub keeps personal data out of errors and displayed payloads.
//   - logs limits repeated log lines, and names the work to which a line belongs.
//   - waits has the ways in which loops wait, back off and wake each other.
package internal
