// Package replication keeps the runtime from acting on rows that PostgreSQL's synchronous standby
// lacks.
//
// If a COMMIT is interrupted while it waits for the standby, the server makes the transaction
// visible although a failover can still undo it. A deadline, a cancelled context and a restart of
// the primary all have that effect. A reader cannot recognise such rows. It therefore commits a
// write of its own after the read, and waits for the standby to confirm that write. The log is
// replicated in order, so the standby then has everything that the reader saw.
//
// The write is a logical decoding message in a subtransaction that is rolled back. It needs no
// table, lock or grant, and leaves no dead row. A replication slot's consumer never receives the
// message, although some plug-ins send an empty transaction, as for any write that they filter.
//
// An operator can change synchronous_standby_names at any time, so every wait reads that setting.
// Without synchronous commits, this query is the only cost.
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

// IsSynchronous is an SQL condition which holds if the session's commits wait for a standby.
const IsSynchronous = `(pg_catalog.current_setting('synchronous_standby_names') <> ''
	AND pg_catalog.current_setting('synchronous_commit') NOT IN ('off', 'local'))`

// mayWait is an SQL condition which holds if commits are synchronous, and the role may make the
// barrier's write. If an administrator has revoked the function, the service works without this
// protection, and the verify command warns of that. PostgreSQL 17 gave it a fourth parameter.
const mayWait = `CASE WHEN ` + IsSynchronous + ` THEN pg_catalog.has_function_privilege(
	'pg_catalog.pg_logical_emit_message(bool, text, text' ||
		CASE WHEN pg_catalog.current_setting('server_version_num')::int >= 170000
			THEN ', bool)' ELSE ')' END,
	'EXECUTE') ELSE false END`

// askServer returns mayWait, and the start time that identifies the server.
const askServer = "SELECT pg_catalog.concat(" + mayWait + `, ' ',
	extract(epoch FROM pg_catalog.pg_postmaster_start_time()))`

// write makes the commit of its transaction wait for the standby. It is plain SQL, because a role
// may lack the right to use PL/pgSQL.
const write = `SAVEPOINT outboxgen_barrier;
SELECT pg_catalog.pg_logical_emit_message(true, 'outboxgen', '');
ROLLBACK TO outboxgen_barrier;
RELEASE outboxgen_barrier`

// showWarnings makes sure that a driver learns of a cancelled wait.
const showWarnings = "SET LOCAL client_min_messages = warning"

// Driver sends a Barrier's statements.
type Driver interface {
	// Query runs the setup statements and then the query in one transaction, commits, and returns
	// the query's only value. It fails if it can tell that the commit's wait was cancelled.
	Query(ctx context.Context, setup []string, query string) (string, error)
	// ExecIn runs statements in a caller's transaction, and counts the rows. It skips the
	// transaction of a handler, whose commit always includes a write.
	ExecIn(ctx context.Context, tx any, statements string) (rows int64, _ error)
	// Reset replaces the pool's connections.
	Reset()
}

// ErrNotConfirmed marks a failure of the wait itself, as opposed to one of the query before it.
var ErrNotConfirmed = errors.New("the synchronous standby has not confirmed a commit")

var errServerChanges = errors.New("connections lead to several database servers")

// Barrier waits for the standby of one store. It is safe for concurrent use. A nil Barrier, which
// the stores of other engines have, never waits.
type Barrier struct {
	driver      Driver
	synchronous atomic.Bool  // according to the last answer
	changes     atomic.Int64 // of server

	mu     sync.Mutex
	server string // which gave the last answer
}

// NewBarrier returns a Barrier that uses driver.
func NewBarrier(driver Driver) *Barrier { return &Barrier{driver: driver} }

// Read calls read. If read reports that the caller will rely on rows that it found, Read returns
// only when the standby has those rows.
//
// The wait uses another connection, which after a failover leads to a server that may lack the
// rows. Read therefore calls read again unless the same server has answered before and after it.
// The first use also reads twice, because no server has answered before it.
func (b *Barrier) Read(ctx context.Context, read func() (isReliedOn bool, err error)) error {
	if b == nil {
		_, err := read()
		return err
	}

	const maxReads = 3
	for range maxReads {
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

const insufficientPrivilege = "42501"

// defaultTimeout limits a wait whose context has no deadline.
const defaultTimeout = 10 * time.Second

// Wait returns when the standby has every transaction that was visible at the time of the call.
func (b *Barrier) Wait(ctx context.Context) error {
	if b == nil {
		return nil
	}
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultTimeout)
		defer cancel()
	}

	if !b.WasSynchronous() {
		// A concurrent call may record an older answer, so only this call's own answer counts.
		if isSynchronous, err := b.ask(ctx); err != nil || !isSynchronous {
			return err
		}
	}

	_, err := b.ask(ctx, showWarnings, write)
	if err == nil {
		return nil
	}
	var refusal interface{ SQLState() string }
	if errors.As(err, &refusal) && refusal.SQLState() == insufficientPrivilege {
		return b.Refresh(ctx) // the function has been revoked since the last answer
	}
	return fmt.Errorf("%w: %w", ErrNotConfirmed, err)
}

// WaitAtCommit makes the commit of a caller's transaction wait for the standby, even if the
// transaction changes nothing.
func (b *Barrier) WaitAtCommit(ctx context.Context, tx any) error {
	if b == nil {
		return nil
	}
	rows, err := b.driver.ExecIn(ctx, tx, "SELECT WHERE "+mayWait)
	if rows > 0 {
		_, err = b.driver.ExecIn(ctx, tx, write)
	}
	return err
}

// Changes counts the first answer, and each one that came from another server than the last.
func (b *Barrier) Changes() int64 { return b.changes.Load() }

// WasSynchronous reports whether commits were synchronous when the server last answered.
func (b *Barrier) WasSynchronous() bool { return b != nil && b.synchronous.Load() }

// Refresh updates the result of WasSynchronous. It does not wait for the standby.
func (b *Barrier) Refresh(ctx context.Context) error {
	if b == nil {
		return nil
	}
	_, err := b.ask(ctx)
	return err
}

// ask runs askServer after the setup statements, and records the answer.
func (b *Barrier) ask(ctx context.Context, setup ...string) (isSynchronous bool, _ error) {
	answer, err := b.driver.Query(ctx, setup, askServer)
	// Some drivers answer the end of a context by cancelling the wait, and then report success.
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return false, err
	}

	setting, server, _ := strings.Cut(answer, " ")
	isSynchronous = setting == "t"
	b.synchronous.Store(isSynchronous)

	b.mu.Lock()
	defer b.mu.Unlock()
	if b.server != server {
		// The former primary may still answer reads, which no wait on this server would cover.
		if b.server != "" {
			b.driver.Reset()
		}
		b.server = server
		b.changes.Add(1)
	}
	return isSynchronous, nil
}
