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
// If an administrator has revoked that function, the write creates an empty large object instead,
// which every role may also do by default. If that is revoked too, a wait fails on a server that
// has a synchronous standby or commits asynchronously.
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

// A write gives its subtransaction an id and a record in the log. Both members are SQL.
type write struct{ call, isAllowed string }

// writes lists the barrier's writes, best first. The rollback of a large object leaves dead rows in
// the catalogue. PostgreSQL 17 gave pg_logical_emit_message a fourth parameter.
var writes = [...]write{
	{"pg_catalog.pg_logical_emit_message(true, 'outboxgen', '')",
		mayCall(`'pg_catalog.pg_logical_emit_message(bool, text, text' ||
		CASE WHEN pg_catalog.current_setting('server_version_num')::int >= 170000
			THEN ', bool)' ELSE ')' END`)},
	{"pg_catalog.lo_create(0)", mayCall("'pg_catalog.lo_create(oid)'") +
		" AND pg_catalog.current_setting('transaction_read_only') = 'off'"},
}

func mayCall(function string) string {
	return isPrimary + " AND pg_catalog.has_function_privilege(" + function + ", 'EXECUTE')"
}

const (
	isPrimary = "NOT pg_catalog.pg_is_in_recovery()"
	// needsWrite is an SQL condition which holds if the server's settings are known to show commits
	// too early. On other servers, a single transaction can still choose an asynchronous commit.
	needsWrite = "(" + isPrimary + " AND (" + HasStandby +
		" OR pg_catalog.current_setting('synchronous_commit') = 'off'))"
)

// IsDenied is an SQL condition which holds if the session needs a write, and may make none.
var IsDenied = needsWrite +
	" AND NOT (" + writes[0].isAllowed + " OR " + writes[1].isAllowed + ")"

// ErrDenied is the error of a wait for which IsDenied holds.
var ErrDenied = errors.New("the role cannot wait until a commit is durable; " +
	"grant it EXECUTE on the function pg_logical_emit_message")

// describeServer is an SQL expression for the text of an answer. The start time identifies the
// server.
var describeServer = "pg_catalog.concat_ws(' ', " + strings.Join([]string{
	HasStandby, needsWrite, writes[0].isAllowed, writes[1].isAllowed,
	"extract(epoch FROM pg_catalog.pg_postmaster_start_time())",
}, ", ") + ")"

// when returns statements that make the commit of their transaction flush and replicate the log,
// if a condition holds. They are plain SQL, because a role may lack the right to use PL/pgSQL.
func (w write) when(condition string) string {
	return `SAVEPOINT outboxgen_barrier;
SELECT ` + w.call + ` WHERE ` + condition + `;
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
	text                   string // of describeServer
	server                 string
	hasStandby, needsWrite bool
	isAllowed              [len(writes)]bool
	refusals               int // how many forms of the write the server has refused
}

// statements returns the first form of the write that the server has not refused, or "".
func (a answer) statements() string {
	conditions := flushConditions
	if a.hasStandby {
		conditions = []string{"true"}
	}

	skipped := 0
	for i, w := range writes {
		for _, condition := range conditions {
			if !a.isAllowed[i] {
				break
			}
			if skipped == a.refusals {
				return w.when(condition)
			}
			skipped++
		}
	}
	return ""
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
	for range maxTries + len(writes)*len(flushConditions) {
		if isConfirmed, err := b.confirm(ctx, known); isConfirmed || err != nil {
			return err
		}
		// A concurrent call may record an older answer, so only this call's own answer counts.
		if known, err = b.ask(ctx); err != nil {
			return err
		}
		if known.statements() != "" {
			continue
		}
		if known.needsWrite {
			return ErrDenied
		}
		return nil
	}
	return errServerChanges
}

// confirm commits the write that suits an answer, and reports whether the answer still holds.
func (b *Barrier) confirm(ctx context.Context, known answer) (isConfirmed bool, _ error) {
	statements := known.statements()
	if statements == "" {
		return false, nil
	}

	rows, err := b.driver.Exec(ctx, strings.Join([]string{
		"BEGIN", showWarnings, RaiseIfWeak, statements, "COMMIT",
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
	rows, err := b.driver.ExecIn(ctx, tx, chooseWrite)
	switch {
	case err != nil || rows == 0:
		return err
	case rows > int64(len(writes)):
		return ErrDenied
	}
	_, err = b.driver.ExecIn(ctx, tx, writes[rows-1].when("true"))
	return err
}

// chooseWrite has no rows unless the server has a standby. The number of its rows is then that of
// the first write that the session may make, or a greater one. Driver.ExecIn only counts rows.
var chooseWrite = "SELECT FROM pg_catalog.generate_series(1, CASE WHEN " + writes[0].isAllowed +
	" THEN 1 WHEN " + writes[1].isAllowed + " THEN 2 ELSE 3 END) WHERE " + HasStandby +
	" AND " + isPrimary

// Changes counts the first answer, and each one that came from another server than the last.
func (b *Barrier) Changes() int64 { return b.changes.Load() }

// WasSynchronous reports whether Wait had a standby to wait for when the server last answered.
func (b *Barrier) WasSynchronous() bool {
	if b == nil {
		return false
	}
	last := b.lastAnswer()
	return last.hasStandby && last.needsWrite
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

// noteRefusal makes later waits use the next form of the write.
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
	found := answer{text: text}
	_, err = fmt.Sscan(text, &found.hasStandby, &found.needsWrite,
		&found.isAllowed[0], &found.isAllowed[1], &found.server)
	if err != nil {
		return answer{}, fmt.Errorf("read the server's description %q: %w", text, err)
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if b.last.server != found.server {
		// The former primary may still answer reads, which no wait on this server would cover.
		if b.last.server != "" {
			b.driver.Reset()
		}
		b.changes.Add(1)
	}
	if b.last.text != text {
		b.last = found
	}
	return b.last, nil
}
