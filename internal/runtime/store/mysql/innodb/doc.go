// Package innodb holds the logic of the stores that are generated for MySQL and MariaDB.
// Applications need only [Watch].
//
// Design notes. docs/operations/mysql.md is the guide, and docs/internals/architecture.md defines
// the terms.
//
// # Late commits
//
// An AUTO_INCREMENT value is issued before its row exists, so no read can prove that a missing seq
// was rolled back, and an ordinary user cannot see other sessions. The producer closes that gap:
//
//  1. Every INSERT into the outbox is timed. If it takes 500 ms or more, the store adds its range
//     to outbox_slow in the same transaction.
//  2. A second after seeing seq S, the relay compares a committed and a dirty read up to S. Each
//     lower seq now has a row, was rolled back or will be reported, so the watermark moves to S.
//  3. After each read, the relay looks for those rows and for new reports. If it finds any, it
//     discards the read and starts again before them.
//  4. Beyond 900 uncommitted rows, it looks only for a sample and for those that share a key with
//     the read. It checks the rest periodically, in a tenth of its time. The watermark passes up to
//     two million such rows.
//
// This holds for a stall of any length. It assumes that no clock runs twice as fast as another, and
// that rows are inserted through the store. A row from other SQL that stalls for a second is found
// by the relay's sweep, possibly out of order.
//
// # The order of a key
//
// These servers run nothing at a commit, so the store orders a key with rows of outbox_key, which a
// transaction locks until it ends. A lock is a statement of its own, because the INSERT of events
// is timed, and because an INSERT of several rows reserves its seqs before any trigger runs.
//
// If the store sees the commit, it takes all locks just before it, in one order, so they add no
// deadlock:
//
//  1. An enqueue inserts its rows at once. Savepoints, implicit commits and the transaction's own
//     reads therefore treat them like any other write, even on a connection that is not watched.
//  2. The statement that locks the keys also stores the transaction's last seq in each, and reports
//     whether a key had a seq above the transaction's first one.
//  3. Only then has another transaction overtaken the rows, and renumber gives them new seqs.
//
// Any other transaction locks a key before it inserts, and so needs no new seqs. It stores the
// highest possible seq in the key, which makes the next writer of the first kind renumber.
//
// The rows stay after the commit. Deleting one in the same transaction costs more, and deadlocks
// the enqueuers that wait for it. Relays and job runners delete unused rows when there are many.
//
// # Locks
//
// DELETE … IN can wait for other transactions' inserts, so rows are deleted through a join with
// JSON_TABLE. sqlc cannot parse that statement or SHOW, so they are in this package. Consumers and
// endpoints exclude concurrent duplicates with GET_LOCK. The store lowers wait_timeout during its
// transactions, so a frozen process loses its locks.
//
// Handlers and Transact run with autocommit off. Other enqueues check their transaction with SET
// TRANSACTION READ WRITE, which the server rejects inside one. A connection from [Watch] turns
// autocommit off itself, in fewer round trips; package mysqlwatch explains how.
//
// # Transactions that end early
//
// A handler's savepoint is lost both if the handler commits and if the server rolls back after a
// deadlock. Only the second may be retried.
//
// For a job or an endpoint, the session's statement counters tell the two apart. The store reads
// them before a handler, and again if the savepoint is lost. A connection passes from one
// successful handler to the next, which saves the first read under load.
//
// A consumer needs no counters, because its inbox row exists only if the handler committed. If the
// row is missing and no error explains why, the handler either hid a deadlock or sent ROLLBACK. The
// store then repeats the transaction, and reads the counters for consumers too from then on.
//
// # Crashes and switchovers
//
// A session cannot choose how its commits are flushed or replicated, so the store treats a server
// whose settings can lose them as read-only. It reads the settings at its first use, after a
// switchover, and in the regular checks of a service or a job runner.
//
// Without a synchronous binary log, InnoDB can show a commit before it is durable. The relay then
// makes one small write after each read that found events, which flushes the log before they are
// published.
//
// A relay starts a new session when the server's id or start time changes, or when the
// AUTO_INCREMENT counter or its own count of writes falls. The store checks that a connection leads
// to the primary once, and again after any write is refused. It counts the changes of primary, so
// that a relay notices one before it publishes what it has read.
//
// A commit that waits for a replica stays invisible. The runtime abandons it by closing the socket,
// and never by KILL, which on MariaDB would end the wait. If the commit was a claim of jobs, the
// runner keeps looking for those jobs until a later write has committed, and returns their
// attempts.
//
// # Values
//
// Text is stored as bytes, and times as microseconds since 1970, so character sets, collations,
// time zones and parseTime do not affect the store.
package innodb
