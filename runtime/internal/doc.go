// Package internal has no code. It is a map of the packages below it, grouped by purpose.
//
// The packages in the directory upper may import inbox, jobs and idempotency. Most of the others
// lie below those three; internal/archtest/layers_test.go has the layers. Released modules import
// some of these packages, which must keep their names; internal/archtest/released_test.go checks
// that.
//
// # Transactions and connections
//
//   - handlertx runs the transactions of consumers, jobs and endpoints.
//   - fault decides whether a failure uses an attempt.
//   - enclosing carries a handler's transaction in its context.
//   - mysqlwatch shows a MySQL connection's statements to the store.
//   - sqlconn adds hooks to the connections of database/sql.
//   - silence leaves connections that have stopped answering.
//   - replication waits for PostgreSQL's synchronous standby.
//   - replication/pgxwait sends the statements of that wait on pgx.
//
// # Stores and their tables
//
//   - store explains the files of the three stores below it.
//   - store/postgres is the store for PostgreSQL, on both drivers.
//   - store/mysql is the store for MySQL and MariaDB.
//   - store/sqlite is the store for SQLite.
//   - store/share copies the files that those stores have in common.
//   - meminbox is an inbox store in memory, for tests.
//   - contract says what the runtime may ask of a store.
//   - refusal distinguishes the reasons for which a store refuses its database.
//   - advice has the errors that recommend the migrate command.
//   - pgcatalog examines a store's tables in PostgreSQL's own catalogue.
//   - partitions keeps the partitions of outbox_sent with that table's owner.
//   - nodb lets a store work without a database, in tests.
//   - sizing limits reads in bytes, and makes requests smaller while they fail.
//   - wake tells relays and job runners which shards and queues were written.
//
// # Messages on their way to a consumer
//
//   - broker has the code that the transports share.
//   - broker/codecs applies a service's codec for the transports.
//   - broker/report collects the findings of a transport's check.
//   - durability holds the topics whose events a broker would lose.
//   - relayed connects the relay with publishers that deliver straight to consumers.
//   - incoming turns received messages into events.
//   - external has the type names of other systems' messages.
//   - received keeps a message as the broker delivered it, for a replay.
//   - delivery holds what a transport knows about a message, for the inbox.
//   - declared passes a consumer's failure policy to whoever retries its messages.
//   - presence records the running processes, their events and the paused consumers.
//   - propagation keeps the headers that follow the work in a context.
//   - upper/pausing pauses consumers that have no broker.
//
// # State that workers write and operators read
//
//   - jobrows decodes the state that a runner keeps in the tables of jobs.
//   - jobcrash defines the traces that a crash leaves in a job's row.
//   - replaymark marks a dead message whose replay has begun.
//   - census completes the counts on which alerts depend.
//
// # Endpoints
//
//   - framework connects package idempotency to the adapters for web and RPC frameworks.
//
// # Services with several stores
//
//   - shared tells a relay, a runner or a handler what its store shares with the others.
//   - connbudget keeps the stores' connection pools within one budget.
//   - workshare divides workers between the stores.
//   - upper/multistore runs the stores.
//   - upper/storelist reads and writes the list of the stores' names.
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
//   - env carries a worker's logger, observer and shared resources, and reads no variables.
//   - environ finds misspelt environment variables.
//   - rotating keeps credentials up to date with their files.
//
// # Helpers
//
//   - scrub keeps personal data out of errors and displayed payloads.
//   - logs limits repeated log lines, and names the work to which a line belongs.
//   - goexit has the errors of handlers that panic or call runtime.Goexit.
//   - optional declares the optional methods of handlers, transports and errors.
//   - longlock has locks that may be held during a long wait.
//   - waits has the ways in which loops wait and wake each other.
package internal
