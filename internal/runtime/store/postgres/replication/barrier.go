// Package replication keeps the runtime from acting on rows that a crash or a failover of
// PostgreSQL can still undo.
//
// Two kinds of commit are visible too early. One with synchronous_commit off is visible before it
// is on the disk. One that is interrupted while it waits for the synchronous standby is visible
// although the standby may lack it. A deadline, a cancelled context and a restart of the primary
// all have that effect. A reader cannot recognise such rows. It therefore commits a write of its
// own after the read, and waits for the disk and the standby. The log is flushed and replicated in
// order, so both then have everything that the reader saw.
//
// The write is a logical decoding message in a subtransaction that is rolled back. It needs no
// table, lock or grant, and leaves no dead row. A replication slot's consumer never receives the
// message, although some plug-ins send an empty transaction, as for any write that they filter.
// Without a synchronous standby, the write is left out if the whole log is already on the disk.
//
// An operator can change synchronous_standby_names at any time, so every wait also reads that
// setting, in the same round trip.
//
// Each kind of work has its own proof that the disk and the standby have a row:
//
//   - For a publish, a replayed response or result, a duplicate's acknowledgement and jobs.Wait,
//     the barrier follows the read. If another server answers it, the pool is replaced and the read
//     is repeated.
//   - Outside a handler, the barrier's write joins the caller's transaction if that enqueues a
//     duplicate job, or changes no job.
//   - A job's claim has its own commit. If that took over 10 ms, the barrier follows, in case the
//     wait was cancelled.
//   - A handler's transaction and Transact have their own commit, which counts as uncertain if its
//     context has ended.
//
// The server reports a cancelled wait only by a warning. The barrier sees that through pgx, but not
// through lib/pq or a wrapped driver, where an operator's pg_cancel_backend passes for the
// standby's answer.
package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// HasStandby is an SQL condition which holds if the server names a synchronous standby.
const HasStandby = "(pg_catalog.current_setting('synchronous_standby_names') <> '')"

// mayWrite is an SQL condition which holds if the session can make the barrier's write. If an
// administrator has revoked the function, the service works without this protection, and the
// verify command warns of that. PostgreSQL 17 gave the function a fourth parameter.
const mayWrite = `(NOT pg_catalog.pg_is_in_recovery() AND pg_catalog.has_function_privilege(
	'pg_catalog.pg_logical_emit_message(bool, text, text' ||
		CASE WHEN pg_catalog.current_setting('server_version_num')::int >= 170000
			THEN ', bool)' ELSE ')' END,
	'EXECUTE'))`

// describeServer is an SQL expression for the text of an answer. The start time identifies the
// server.
const describeServer = "pg_catalog.concat_ws(' ', " + HasStandby + ", " + mayWrite + `,
	extract(epoch FROM pg_catalog.pg_postmaster_start_time()))`

// writeIf returns statements that make the commit of their transaction flush and replicate the log,
// if a condition holds. They are plain SQL, because a role may lack the right to use PL/pgSQL.
func writeIf(condition string) string {
	return `SAVEPOINT outboxgen_barrier;
SELECT pg_catalog.pg_logical_emit_message(true, 'outboxgen', '') WHERE ` + condition + `;
ROLLBACK TO outboxgen_barrier;
RELEASE outboxgen_barrier`
}

// flushConditions decide on the write if the server had no standby. A Barrier uses the first that
// the server accepts, because some servers, such as Aurora, refuse to show the log's positions.
// Neither holds once a standby is named, so that the Barrier learns of it before it waits.
var flushConditions = []string{
	"CASE WHEN " + HasStandby + ` OR pg_catalog.pg_is_in_recovery() THEN false
	ELSE pg_catalog.pg_current_wal_flush_lsn() < pg_catalog.pg_current_wal_insert_lsn() END`,
	"NOT (" + HasStandby + " OR pg_catalog.pg_is_in_recovery())",
}

// showWarnings makes sure that a driver learns of a cancelled wait.
const showWarnings = "SET LOCAL client_min_messages = warning"

// Driver sends a Barrier's statements.
type Driver interface {
	// Query returns the only value of a query.
	Query(ctx context.Context, query string) (string, error)
	// Exec runs statements in one round trip, and counts the rows of the last. It fails if it can
	// tell that a commit's wait was cancelled.
	Exec(ctx context.Context, statements string) (rows int64, _ error)
	// ExecIn is Exec in a caller's transaction. It skips the transaction of a handler, whose commit
	// always includes a write.
	ExecIn(ctx context.Context, tx any, statements string) (rows int64, _ error)
	// Reset replaces the pool's connections.
	Reset()
}

// ErrNotConfirmed marks a failure of the wait for a standby.
var ErrNotConfirmed = errors.New("the synchronous standby has not confirmed a commit")

var errServerChanges = errors.New("connections lead to several database servers")

// answer is what a server has said about itself.
type answer struct {
	text                 string // of describeServer
	server               string
	hasStandby, mayWrite bool
	refusals             int // how many of flushConditions the server has refused
}

// condition returns the condition of the barrier's write, or false if there is no write.
func (a answer) condition() (string, bool) {
	switch {
	case !a.mayWrite:
		return "", false
	case a.hasStandby:
		return "true", true
	case a.refusals < len(flushConditions):
		return flushConditions[a.refusals], true
	}
	return "", false
}

// Barrier waits for the disk and the standby of one store. It is safe for concurrent use. A nil
// Barrier, which the stores of other engines have, never waits.
type Barrier struct {
	driver  Driver
	changes atomic.Int64 // of server

	mu   sync.Mutex
	last answer
}

// NewBarrier returns a Barrier that uses driver.
func NewBarrier(driver Driver) *Barrier { return &Barrier{driver: driver} }

// maxTries limits the repetitions of a read or a wait while the server's answers keep changing.
const maxTries = 3

// Read calls read. If read reports that the caller will rely on rows that it found, Read returns
// only when those rows are durable.
//
// The wait uses another connection, which after a failover leads to a server that may lack the
// rows. Read therefore calls read again unless the same server has answered before and after it.
// The first use also reads twice, because no server has answered before it.
func (b *Barrier) Read(ctx context.Context, read func() (isReliedOn bool, err error)) error {
	if b == nil {
		_, err := read()
		return err
	}

	for range maxTries {
		changes := b.changes.Load()
		if isReliedOn, err := read(); err != nil || !isReliedOn {
			return err
		}
		if err := b.Wait(ctx); err != nil {
			return err
		}
		if b.changes.Load() == changes {
			return nil
		}
	}
	return errServerChanges
}

// defaultTimeout limits a wait whose context has no deadline.
const defaultTimeout = 10 * time.Second

// Wait returns when the disk and any synchronous standby have every transaction that was visible at
// the time of the call.
func (b *Barrier) Wait(ctx context.Context) (err error) {
	if b == nil {
		return nil
	}
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultTimeout)
		defer cancel()
	}

	known := b.lastAnswer()
	for range maxTries + len(flushConditions) {
		if isConfirmed, err := b.confirm(ctx, known); isConfirmed || err != nil {
			return err
		}
		// A concurrent call may record an older answer, so only this call's own answer counts.
		if known, err = b.ask(ctx); err != nil {
			return err
		}
		if _, writes := known.condition(); !writes {
			return nil
		}
	}
	return errServerChanges
}

// confirm commits the write that suits an answer, and reports whether the answer still holds.
func (b *Barrier) confirm(ctx context.Context, known answer) (isConfirmed bool, _ error) {
	condition, writes := known.condition()
	if !writes {
		return false, nil
	}

	rows, err := b.driver.Exec(ctx, strings.Join([]string{
		"BEGIN", showWarnings, RaiseIfWeak, writeIf(condition), "COMMIT",
		"SELECT WHERE " + describeServer + " = '" + strings.ReplaceAll(known.text, "'", "''") + "'",
	}, ";\n"))
	// Some drivers answer the end of a context by cancelling the wait, and then report success.
	err = cmp.Or(err, ctx.Err())

	switch state := sqlState(err); {
	case err == nil:
		return rows == 1, nil
	case known.hasStandby && state == insufficientPrivilege: // revoked since the answer
		return false, nil
	case known.hasStandby:
		return false, fmt.Errorf("%w: %w", ErrNotConfirmed, err)
	case state == insufficientPrivilege, state == notSupported, state == missingPrerequisite:
		b.noteRefusal(known)
		return false, nil
	}
	return false, err
}

// The codes with which a server refuses a function.
const (
	insufficientPrivilege = "42501"
	notSupported          = "0A000"
	missingPrerequisite   = "55000"
)

func sqlState(err error) string {
	var refusal interface{ SQLState() string }
	if errors.As(err, &refusal) {
		return refusal.SQLState()
	}
	return ""
}

// WaitAtCommit makes the commit of a caller's transaction wait for the standby, even if the
// transaction changes nothing.
func (b *Barrier) WaitAtCommit(ctx context.Context, tx any) error {
	if b == nil {
		return nil
	}
	rows, err := b.driver.ExecIn(ctx, tx, "SELECT WHERE "+HasStandby+" AND "+mayWrite)
	if rows > 0 {
		_, err = b.driver.ExecIn(ctx, tx, writeIf("true"))
	}
	return err
}

// Changes counts the first answer, and each one that came from another server than the last.
func (b *Barrier) Changes() int64 { return b.changes.Load() }

// WasSynchronous reports whether Wait had a standby to wait for when the server last answered.
func (b *Barrier) WasSynchronous() bool {
	if b == nil {
		return false
	}
	last := b.lastAnswer()
	return last.hasStandby && last.mayWrite
}

// Refresh updates the result of WasSynchronous. It does not wait for the standby.
func (b *Barrier) Refresh(ctx context.Context) error {
	if b == nil {
		return nil
	}
	_, err := b.ask(ctx)
	return err
}

func (b *Barrier) lastAnswer() answer {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last
}

// noteRefusal makes later waits use the next of flushConditions.
func (b *Barrier) noteRefusal(known answer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.last == known {
		b.last.refusals++
	}
}

// ask reads and records the server's answer.
func (b *Barrier) ask(ctx context.Context) (answer, error) {
	text, err := b.driver.Query(ctx, "SELECT "+describeServer)
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return answer{}, err
	}
	standby, rest, _ := strings.Cut(text, " ")
	writes, server, _ := strings.Cut(rest, " ")

	b.mu.Lock()
	defer b.mu.Unlock()
	if b.last.server != server {
		// The former primary may still answer reads, which no wait on this server would cover.
		if b.last.server != "" {
			b.driver.Reset()
		}
		b.changes.Add(1)
	}
	if b.last.text != text {
		b.last = answer{
			text: text, server: server, hasStandby: standby == "t", mayWrite: writes == "t",
		}
	}
	return b.last, nil
}
