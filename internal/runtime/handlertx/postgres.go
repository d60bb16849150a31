package handlertx

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/replication"
)

// On every engine, a savepoint precedes any statement by which a handler could end its transaction.
// It is lost if the transaction ends, even if the handler begins another.
const (
	Save    = "SAVEPOINT outboxgen_handler"
	Release = "RELEASE " + Save
	Undo    = "ROLLBACK TO " + Save
)

const (
	// forbidCommit makes COMMIT fail until closeCursors, because a commit evaluates cursors that
	// are declared WITH HOLD.
	forbidCommit = "DECLARE outboxgen_handler NO SCROLL CURSOR WITH HOLD FOR " +
		"SELECT pg_catalog.current_setting('outboxgen: a handler must not commit')"
	closeCursors = "CLOSE ALL"
	// Deferred constraints and triggers must run with the handler's settings.
	runDeferred = "SET CONSTRAINTS ALL IMMEDIATE"
	avoidScans  = "SET LOCAL enable_seqscan = off"
)

// Postgres supplies the statements of one PostgreSQL transaction to either driver. None of them
// leaves state in the session, so they are safe behind a pooler.
type Postgres struct {
	options Options
	session *session
	opaque  bool     // the session may have custom settings that RESET ALL would lose
	armed   bool     // COMMIT would fail
	marked  bool     // the savepoint has been set
	watched []string // statements that restore the settings that Watch saved
}

// LimitIdle returns a statement that makes PostgreSQL end the transaction if it is idle for d.
func LimitIdle(d time.Duration) string {
	return "SET LOCAL idle_in_transaction_session_timeout = " +
		strconv.FormatInt(min(d.Milliseconds(), math.MaxInt32), 10)
}

// Strict implements Tx.
func (p Postgres) Strict() bool {
	if p.options.Isolation == "" {
		return p.session.strict
	}
	return p.options.Isolation != ReadCommitted
}

// Begin returns the BEGIN statement.
func (p Postgres) Begin() string {
	if p.options.Isolation == "" {
		return "BEGIN"
	}
	return "BEGIN ISOLATION LEVEL " + strings.ReplaceAll(p.options.Isolation, "_", " ")
}

// limit appends the settings that end the transaction of a killed or frozen process, and that make
// its commit durable.
func (p Postgres) limit(statements ...string) []string {
	if p.session.isWeak {
		statements = append(statements, replication.Raise)
	}
	if p.options.Owner != "" && p.session.watch != "" {
		statements = append(statements, p.session.watch)
	}
	if p.options.Idle > 0 {
		return append(statements, LimitIdle(p.options.Idle))
	}
	return statements
}

// storeFollows reports whether the store's own statements follow the handler's.
func (p Postgres) storeFollows() bool {
	return p.options.Owner == Jobs || p.options.Owner == Endpoints
}

// Guard returns the statements of Tx.Guard, apart from those of Arm and Mark.
func (p Postgres) Guard() []string {
	if p.opaque && p.storeFollows() {
		return p.limit(saveBasics)
	}
	return p.limit()
}

// Mark returns the savepoint, or nil after the first call. It follows Arm. A savepoint costs a
// transaction id, so a driver that sees the handler's statements can wait for one that is Risky.
func (p *Postgres) Mark() []string {
	if p.marked {
		return nil
	}
	p.marked = true
	return []string{Save}
}

// Marked reports whether Mark has been called.
func (p Postgres) Marked() bool { return p.marked }

// Restart returns SQL that replaces the transaction with a new one, which has no guard yet. It
// fails if the savepoint has been lost.
func (p *Postgres) Restart() (sql string) {
	if p.marked {
		sql = Undo + "; "
	}
	p.marked, p.armed, p.watched = false, false, nil
	return sql + "ROLLBACK AND CHAIN"
}

// MustChange returns a form of a DELETE or UPDATE that fails if it changes no row, so that a COMMIT
// in the same round trip is skipped. IsUnchanged recognises the error.
func MustChange(statement string) string {
	return "WITH changed AS (\n" + statement + "\nRETURNING 1)\n" +
		"SELECT CASE WHEN count(*) = 0 THEN " +
		"pg_catalog.current_setting('outboxgen: the row has changed') END FROM changed"
}

// IsUnchanged reports whether err is the failure that MustChange adds.
func IsUnchanged(err error) bool { return SQLState(err) == "42704" }

// Arm returns the statements that forbid a commit, or nil after the first call. A driver that sees
// the handler's statements can wait for one that is Risky.
func (p *Postgres) Arm() []string {
	if p.armed {
		return nil
	}
	if p.armed = true; p.opaque && !p.storeFollows() {
		return []string{saveBasics, forbidCommit}
	}
	return []string{forbidCommit}
}

// Risky reports whether a statement needs Arm and Watch. A plain one cannot end the transaction.
func (p Postgres) Risky(sql string, plain bool) bool {
	return !plain ||
		p.opaque && (strings.Contains(sql, "set_config") || strings.Contains(sql, "SET_CONFIG"))
}

// BetweenHandlers returns the statements that replace one of a batch's reset, so that the guard and
// its limits survive it. Cursors reports whether a handler may have declared any.
func (p Postgres) BetweenHandlers(statement string, cursors bool) []string {
	switch {
	case statement == closeCursors && cursors && p.armed:
		return []string{statement, forbidCommit}
	case statement == closeCursors:
		return nil
	case statement == "RESET ALL" && p.session.idle > 0:
		return p.limit(statement, strings.Replace(LimitIdle(p.session.idle), " LOCAL", "", 1))
	case statement == "RESET ALL":
		return p.limit(statement)
	}
	return []string{statement}
}

// Leave returns the statements that remove the guard. If the store's own statements follow, they
// also restore the role and search path. They raise synchronous_commit if the handler or an
// operator has lowered it since the session was read.
func (p Postgres) Leave() []string {
	var statements []string
	if p.marked {
		statements = append(statements, Release)
	}
	switch {
	case p.opaque && (p.armed || p.storeFollows()):
		statements = append(append(statements, runDeferred, restoreBasics), p.watched...)
	case p.storeFollows():
		statements = append(statements, runDeferred, p.session.role, p.session.path)
	}
	if p.armed {
		statements = append(statements, closeCursors)
	}
	return append(statements, replication.RaiseIfWeak)
}

// Finish returns the settings for the store's last statements, or none if idle is 0.
func (p Postgres) Finish(idle time.Duration) []string {
	if idle == 0 {
		return nil
	}
	return []string{avoidScans, LimitIdle(max(idle, time.Second))}
}

// Reset returns the statements that clear the handler's session settings. They must follow COMMIT
// in the same round trip, before a pooler can give the session to another client.
func (p Postgres) Reset() []string {
	if p.opaque {
		return nil
	}
	statements := []string{"RESET ALL"}
	if !p.storeFollows() {
		statements = append(statements, p.session.role)
	}
	if p.session.kept != "" {
		statements = append(statements, "SELECT "+p.session.kept)
	}
	return statements
}

// Kept returns the calls that restore a session after RESET ALL, or false if it must not be reset.
func (p Postgres) Kept() (calls string, resets bool) { return p.session.kept, !p.opaque }

// IsPlain reports whether the session had no settings of its own, and no pooler can give it any.
func (p Postgres) IsPlain() bool { return p.session.kept == "" && !p.session.pooler }
