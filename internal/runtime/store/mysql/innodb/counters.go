package innodb

import (
	"container/list"
	"context"
	"database/sql"
	"errors"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/mysqlwatch"
)

// counters summarise a session's status. A lost savepoint shows that a transaction has ended, and
// the counters show who ended it. The server's last error cannot, since later errors replace it.
type counters struct {
	commits   int // statements that may commit: COMMIT, START TRANSACTION, schema changes and more
	tables    int // on MySQL, CREATE TABLE and DROP TABLE, which commit unless they are TEMPORARY
	rollbacks int // ROLLBACK statements
	undone    int // statements and transactions that were rolled back, for any reason
}

// harmless matches the counters of statements that never end a transaction. Any other statement is
// assumed to commit, so that a doubt does not repeat a handler's writes.
var harmless = regexp.MustCompile(
	`^Com_(select|insert|update|delete|replace|load$|do$|set_option|` +
		`show_|stmt_|savepoint|release_savepoint|rollback_to_savepoint|call_procedure|compound_sql|` +
		`prepare_sql|execute_|dealloc_sql|signal|resignal|get_diagnostics|admin_commands|change_db|` +
		`(create|drop)_temporary_table)`)

func readCounters(ctx context.Context, db Querier) (*counters, error) {
	status, err := pairs(ctx, db, "SHOW SESSION STATUS WHERE Value <> '0' AND "+
		"(LEFT(Variable_name, 4) = 'Com_' OR Variable_name = 'Handler_rollback') OR "+
		"Variable_name = 'Com_create_temporary_table'")
	_, countsTemporary := status["Com_create_temporary_table"] // only MariaDB does
	c := new(counters)
	for name, value := range status {
		n, _ := strconv.Atoi(value) // always a number
		switch {
		case name == "Handler_rollback":
			c.undone = n
		case name == "Com_rollback":
			c.rollbacks = n
		case !countsTemporary && (name == "Com_create_table" || name == "Com_drop_table"):
			c.tables += n
		case !harmless.MatchString(name):
			c.commits += n
		}
	}
	return c, err
}

// ender is the cause of a transaction's early end.
type ender int

const (
	unknownEnder ender = iota // which includes the handler's ROLLBACK
	handlerCommit
	serverRollback
	eitherRollback // by the server or the handler; only counters could tell
)

// handlerConn is a connection for handlers' transactions.
type handlerConn struct {
	*sql.Conn
	refusal  error     // of a write, which the handler may have hidden
	expected *counters // if only the store has ended transactions; nil if they were not read
	uses     int
	expiry   *time.Timer // returns a kept connection to the pool

	forConsumer bool // it runs a consumer's transactions
}

// count records one of the store's START TRANSACTION or COMMIT statements.
func (c *handlerConn) count() {
	if c.expected != nil {
		c.expected.commits++
	}
}

// whoEnded explains the early end of tx.
func (c *handlerConn) whoEnded(ctx context.Context, tx *sql.Tx) ender {
	if c.expected == nil {
		return ownTxOf(tx).whoEnded(ctx, c.Conn)
	}
	// If a statement on a sql.Conn breaks the connection, it waits for the end of any open sql.Tx.
	var db Querier = tx
	now, err := readCounters(ctx, db)
	if errors.Is(err, sql.ErrTxDone) {
		db = c.Conn
		now, err = readCounters(ctx, db)
	}
	var autocommit string // turning it on commits, and has no counter of its own
	if err == nil {
		err = db.QueryRowContext(ctx, "SELECT @@autocommit").Scan(&autocommit)
	}
	wasOff := true
	mysqlwatch.Do(c.Conn, func(w *mysqlwatch.Conn) { wasOff = w.Guarded })
	switch {
	case err != nil:
		return unknownEnder
	case now.commits != c.expected.commits || wasOff && isOn(autocommit):
		return handlerCommit
	case now.tables != c.expected.tables:
		return unknownEnder
	case now.rollbacks == c.expected.rollbacks && now.undone > c.expected.undone:
		return serverRollback
	}
	return unknownEnder
}

// Reading the counters takes as long as several statements. After a commit they are known, until
// the connection returns to the pool, so the store keeps it briefly for the next handler. That
// also spares a pool with few idle connections from reconnecting and preparing the claims again.
const (
	keepFor = 10 * time.Millisecond
	maxUses = 64 // then the pool can retire the connection
)

// keptConns holds connections between two handlers. The zero value is ready for concurrent use.
type keptConns struct {
	mu    sync.Mutex
	conns list.List // of *handlerConn; unlike a slice, a list keeps Server comparable
}

// keep reports whether it has taken c. It refuses if others may be waiting for a connection.
func (k *keptConns) keep(c *handlerConn, pool *sql.DB) bool {
	c.uses++
	stats := pool.Stats()
	exhausted := stats.MaxOpenConnections > 0 && stats.InUse >= stats.MaxOpenConnections
	if c.uses == maxUses || exhausted || isClosed(c.Conn) {
		return false
	}
	// A handler may use temporary tables, which outdates the counters.
	if c.expected != nil && c.expected.tables > 0 {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	c.expiry = time.AfterFunc(keepFor, func() { _ = c.Close() })
	k.conns.PushBack(c)
	return true
}

// take returns a kept connection, or nil.
func (k *keptConns) take() *handlerConn {
	k.mu.Lock()
	defer k.mu.Unlock()
	for k.conns.Len() > 0 {
		c := k.conns.Remove(k.conns.Front()).(*handlerConn)
		if c.expiry.Stop() {
			return c
		}
	}
	return nil
}

func isClosed(conn *sql.Conn) bool { return conn.Raw(func(any) error { return nil }) != nil }
